//! The gate's own answers, in the format that the console's web pages show.

use hyper::{Response, StatusCode, header};
use serde_json::json;

use crate::upstream::{Body, body};

/// With this code, the web pages show the login.
const SHOW_LOGIN: u16 = 10405;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    NoLogin,
    NoAdministrator,
    OtherTeam,
    /// The gate cannot tell what Rainbond would do with the request.
    Unclear(&'static str),
    TooLarge,
    /// Rainbond or this machine has failed, for this reason.
    Failed(String),
}

impl Refusal {
    pub fn failed(error: impl std::fmt::Display) -> Self {
        Self::Failed(error.to_string())
    }

    /// The status, and the reason in English and Chinese.
    pub fn describe(&self) -> (StatusCode, &'static str, &'static str) {
        match self {
            Self::NoLogin => (StatusCode::UNAUTHORIZED, "log in first", "请先登录"),
            Self::NoAdministrator => (
                StatusCode::FORBIDDEN,
                "only administrators may do this",
                "仅管理员可执行此操作",
            ),
            Self::OtherTeam => (
                StatusCode::FORBIDDEN,
                "this belongs to none of your teams",
                "该资源不属于您的团队",
            ),
            Self::Unclear(why) => (StatusCode::BAD_REQUEST, why, "请求无效"),
            Self::TooLarge => (
                StatusCode::PAYLOAD_TOO_LARGE,
                "the upload is too large",
                "上传内容过大",
            ),
            Self::Failed(_) => (
                StatusCode::SERVICE_UNAVAILABLE,
                "Rainbond does not answer; try again later",
                "Rainbond 无响应，请稍后重试",
            ),
        }
    }

    pub fn response(&self) -> Response<Body> {
        let (status, english, chinese) = self.describe();
        let code = match self {
            Self::NoLogin => SHOW_LOGIN,
            _ => status.as_u16(),
        };
        let text = json!({ "code": code, "msg": english, "msg_show": chinese });
        let mut response = Response::new(body(text.to_string()));
        *response.status_mut() = status;
        let json = header::HeaderValue::from_static("application/json");
        response.headers_mut().insert(header::CONTENT_TYPE, json);
        response
    }
}
