//! Fills the template.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use minijinja::value::{Rest, Serde, Value};
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior, context, escape_formatter};
use sha2::{Digest as _, Sha256};

use crate::data::{Report, Title};
use crate::language::Language;
use crate::view::view;

const TEMPLATE: &str = include_str!("report.html");
const STYLE: &str = include_str!("report.css");

/// How a report is written.
pub struct Page {
    pub language: Language,
    /// Time zone of all times.
    pub zone: TimeZone,
    /// Makes hidden characters in text from nodes visible. The template escapes HTML.
    pub escape_hidden: fn(&str) -> String,
}

impl Page {
    /// The report as one HTML file, which needs no other file.
    ///
    /// # Errors
    /// If the template is wrong.
    pub fn html(&self, report: &Report) -> Result<String, Error> {
        let mut environment = Environment::new();
        environment.set_undefined_behavior(UndefinedBehavior::Strict);
        let escape_hidden = self.escape_hidden;
        environment.set_formatter(move |out, state, value| match value.as_str() {
            Some(text) if !value.is_safe() => {
                escape_formatter(out, state, &Value::from(escape_hidden(text)))
            }
            _ if value.is_number() => escape_formatter(out, state, &rounded(value)),
            _ => escape_formatter(out, state, value),
        });
        self.add_functions(&mut environment);
        environment.add_template("report.html", TEMPLATE)?;
        environment.get_template("report.html")?.render(context! {
            language => self.language.tag(),
            style => STYLE,
            style_hash => STANDARD.encode(Sha256::digest(STYLE)),
            report => Value::from(Serde(report)),
            view => Value::from(Serde(&view(report, self.language))),
        })
    }

    fn add_functions(&self, environment: &mut Environment<'_>) {
        let (language, zone) = (self.language, self.zone.clone());
        environment.add_function("say", move |key: &str, arguments: Rest<Value>| {
            let arguments: Vec<String> = arguments.iter().map(ToString::to_string).collect();
            let missing = || Error::new(ErrorKind::UndefinedError, format!("text `{key}`"));
            language.say(key, &arguments).ok_or_else(missing)
        });
        environment.add_filter("title", move |title: Value| -> Result<String, Error> {
            let part = |key| title.get_attr(key).map(|text| text.to_string());
            let title = Title {
                en: part("en")?,
                zh: part("zh")?,
            };
            Ok(language.title(&title).to_owned())
        });
        let local = zone.clone();
        environment.add_filter("time", move |text: &str| {
            in_zone(text, &local, "%Y-%m-%d %H:%M")
        });
        let local = zone.clone();
        environment.add_filter("day", move |text: &str| in_zone(text, &local, "%Y-%m-%d"));
        environment.add_filter("zone", move |text: &str| {
            match in_zone(text, &zone, "UTC%:z") {
                utc if utc == "UTC+00:00" => "UTC".to_owned(),
                other => other,
            }
        });
        environment.add_filter("duration", duration);
    }
}

/// Numbers in drawings need one digit after the point.
fn rounded(value: &Value) -> Value {
    match f64::try_from(value.clone()) {
        Ok(number) if !value.is_integer() => {
            Value::from(format!("{}", (number * 10.0).round() / 10.0))
        }
        _ => value.clone(),
    }
}

fn in_zone(text: &str, zone: &TimeZone, format: &str) -> String {
    match text.parse::<Timestamp>() {
        Ok(time) => time
            .to_zoned_datetime(zone.clone())
            .strftime(format)
            .to_string(),
        Err(_) => text.to_owned(),
    }
}

/// Milliseconds for people: `780 ms`, `16.2 s`, `2 min 5 s`.
pub fn duration(ms: i64) -> String {
    let seconds = ms / 1000;
    match ms {
        -999..1000 => format!("{ms} ms"),
        ..60_000 => format!("{} s", (ms as f64 / 100.0).round() / 10.0),
        60_000..3_600_000 if seconds % 60 == 0 => format!("{} min", seconds / 60),
        60_000..3_600_000 => format!("{} min {} s", seconds / 60, seconds % 60),
        _ => format!("{} h {} min", seconds / 3600, seconds / 60 % 60),
    }
}
