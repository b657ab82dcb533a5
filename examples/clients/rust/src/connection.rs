//! How this program connects: plainly, or with TLS and a login, as variables say (../../README.md#tls-and-authentication).

use std::{env, error::Error, fs::read};

use base64::{Engine, prelude::BASE64_STANDARD};
use tonic::{Request, Status, transport::{Certificate, ClientTlsConfig, Endpoint, Identity}};

pub fn endpoint(address: &str) -> Result<Endpoint, Box<dyn Error>> {
    let Ok(ca) = env::var("BARNABAS_CA") else {
        return Ok(Endpoint::from_shared(format!("http://{address}"))?);
    };
    let mut tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(read(ca)?));
    if let Ok(certificate) = env::var("BARNABAS_CERTIFICATE") {
        let own = read(certificate)?; // the file has the private key too
        tls = tls.identity(Identity::from_pem(&own, &own));
    }
    Ok(Endpoint::from_shared(format!("https://{address}"))?.tls_config(tls)?)
}

/// What every call sends as `authorization`.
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
