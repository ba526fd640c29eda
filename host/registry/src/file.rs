//! Downloads a file over HTTPS.

use crate::Login;
use crate::client::{Client, Elsewhere, Method, Network, resolve_redirect};

const MAX_REDIRECTS: usize = 5;

/// The content at this URL, of at most `most` bytes. Follows redirects, but never to a place without TLS. No other host
/// gets the login.
///
/// # Errors
/// Why there is none, in one sentence. It can contain untrusted text of the server.
pub fn get_file(
    network: &Network,
    url: &str,
    login: Option<&Login>,
    most: u64,
) -> Result<Vec<u8>, String> {
    let client = Client::open(network, true).map_err(|error| error.message)?;
    let mut place = url.to_owned();
    let mut login = login.map(Login::basic);
    for _ in 0..=MAX_REDIRECTS {
        let reply = client
            .send(&Method::Get("*/*"), &place, &[], login.as_ref(), most)
            .map_err(|error| error.message)?;
        match (reply.status, reply.header("location")) {
            (200, _) => return Ok(reply.body),
            (301 | 302 | 303 | 307 | 308, Some(to)) => {
                let redirect = resolve_redirect(&place, to, Elsewhere::WithTls);
                let redirect = redirect.map_err(|error| error.message)?;
                login = login.filter(|_| redirect.same);
                place = redirect.to;
            }
            (status, _) => return Err(format!("{url} answers with status {status}")),
        }
    }
    Err(format!("{url} redirects more than {MAX_REDIRECTS} times"))
}
