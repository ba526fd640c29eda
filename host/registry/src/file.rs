//! Downloads a public file over HTTPS, without a login.

use crate::client::{Client, Elsewhere, Method, Network, resolve_redirect};

const MAX_REDIRECTS: usize = 5;

/// The content at this URL, of at most `most` bytes. Follows redirects, but never to a place without TLS.
///
/// # Errors
/// Why there is none, in one sentence. It can contain untrusted text of the server.
pub fn get_file(network: &Network, url: &str, most: u64) -> Result<Vec<u8>, String> {
    let client = Client::open(network, true).map_err(|fault| fault.message)?;
    let mut place = url.to_owned();
    for _ in 0..=MAX_REDIRECTS {
        let reply = client
            .send(&Method::Get("*/*"), &place, &[], None, most)
            .map_err(|fault| fault.message)?;
        match (reply.status, reply.header("location")) {
            (200, _) => return Ok(reply.body),
            (301 | 302 | 303 | 307 | 308, Some(to)) => {
                let redirect = resolve_redirect(&place, to, Elsewhere::WithTls);
                place = redirect.map_err(|fault| fault.message)?.to;
            }
            (status, _) => return Err(format!("{url} answers with status {status}")),
        }
    }
    Err(format!("{url} redirects more than {MAX_REDIRECTS} times"))
}
