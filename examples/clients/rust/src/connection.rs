//! Opens channels, with the TLS settings and credentials from the environment, and decides which errors to retry.

use std::{env, error::Error, fs::read, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use tonic::{Code, Request, Status, transport::{Certificate, ClientTlsConfig, Endpoint, Identity}};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(4);

/// These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
pub fn endpoint(address: &str) -> Result<Endpoint, Box<dyn Error>> {
    Ok(with_transport(address)?
        .http2_keep_alive_interval(Duration::from_secs(10))
        .keep_alive_timeout(Duration::from_secs(5))
        .keep_alive_while_idle(true)
        .connect_timeout(CONNECT_TIMEOUT))
}

fn with_transport(address: &str) -> Result<Endpoint, Box<dyn Error>> {
    let Ok(ca) = env::var("BARNABAS_CA") else {
        return Ok(Endpoint::from_shared(format!("http://{address}"))?);
    };
    let mut tls = ClientTlsConfig::new().timeout(CONNECT_TIMEOUT).ca_certificate(Certificate::from_pem(read(ca)?));
    if let Ok(certificate) = env::var("BARNABAS_CERTIFICATE") {
        let identity = read(certificate)?; // the file also contains the private key
        tls = tls.identity(Identity::from_pem(&identity, &identity));
    }
    Ok(Endpoint::from_shared(format!("https://{address}"))?.tls_config(tls)?)
}

/// Adds the `authorization` header to every call.
pub fn login(mut request: Request<()>) -> Result<Request<()>, Status> {
    let value = match (env::var("BARNABAS_TOKEN"), env::var("BARNABAS_LOGIN")) {
        (Ok(token), _) => format!("Bearer {token}"),
        (_, Ok(login)) => format!("Basic {}", BASE64_STANDARD.encode(login)),
        _ => return Ok(request),
    };
    let value = value.parse().map_err(|_| Status::invalid_argument("BARNABAS_TOKEN is not a valid token"))?;
    request.metadata_mut().insert("authorization", value);
    Ok(request)
}

/// An error without Barnabas's trailers comes from a proxy or the network.
pub fn is_retriable(status: &Status) -> bool {
    if status.metadata().contains_key("barnabas-error-code") {
        return status.metadata().get("barnabas-retriable").is_some_and(|value| value == "true");
    }
    use Code::*;
    matches!(status.code(), Unavailable | Cancelled | Aborted | Internal | Unknown | DeadlineExceeded)
}

/// Waits 100 ms after the first failure, and up to 1 s after later ones.
pub async fn back_off(failures: u32) {
    let delay = Duration::from_millis((100 << failures.min(4)).min(1000));
    tokio::time::sleep(delay.mul_f64(0.8 + 0.4 * fastrand::f64())).await;
}
