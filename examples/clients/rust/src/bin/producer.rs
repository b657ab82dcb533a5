//! Writes each line of the standard input as one record, exactly once. Exits with status 1 if that fails.
//!
//!     cargo run --bin producer -- HOST:PORT[,HOST:PORT...] TOPIC < lines.txt

use std::{env, error::Error, mem::take, time::Duration};

use prost::Message;
use tokio::io::{AsyncBufReadExt, BufReader, stdin};
use tokio::time::{Instant, timeout};
use tonic::transport::Channel;
use uuid::Uuid;

use barnabas::{ProduceEntry, ProduceRequest, Record, RecordList};
use barnabas::{log_service_client::LogServiceClient, produce_entry::Payload};

#[path = "../connection.rs"]
mod connection;

#[allow(dead_code)]
mod barnabas {
    tonic::include_proto!("barnabas.v1");
}

/// A request stays below nginx's default limit of 1 MiB, unless a single record is larger.
const BATCH_BYTES: usize = 900_000;
/// The cluster remembers a request id for 10 minutes. A later retry could write a duplicate.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(120);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [addresses, topic] = &arguments[..] else {
        return Err("usage: producer HOST:PORT[,HOST:PORT...] TOPIC".into());
    };
    let mut producer = Producer { topic: topic.clone(), ..Default::default() };
    for address in addresses.split(',') {
        producer.channels.push(connection::endpoint(address)?.connect_lazy());
    }
    let mut lines = BufReader::with_capacity(BATCH_BYTES, stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        producer.add(Record { value: Some(line.into_bytes()), ..Default::default() }).await?;
        // Do not hold records back while waiting for input.
        if !lines.get_ref().buffer().contains(&b'\n') {
            producer.flush().await?;
        }
    }
    producer.flush().await
}

#[derive(Default)]
struct Producer {
    /// The first channel is in use.
    channels: Vec<Channel>,
    topic: String,
    batch: RecordList,
    bytes: usize,
}

impl Producer {
    async fn add(&mut self, record: Record) -> Result<(), Box<dyn Error>> {
        let size = record.encoded_len() + 32;
        if self.bytes + size > BATCH_BYTES {
            self.flush().await?;
        }
        self.batch.records.push(record);
        self.bytes += size;
        Ok(())
    }

    /// Sends the batch and waits. One request at a time preserves the order, and every retry is the identical request.
    async fn flush(&mut self) -> Result<(), Box<dyn Error>> {
        if take(&mut self.bytes) == 0 {
            return Ok(());
        }
        let payload = Some(Payload::Records(take(&mut self.batch)));
        let request = ProduceRequest {
            request_id: Some(Uuid::new_v4().to_string()),
            timeout_ms: 8_000,
            entries: vec![ProduceEntry { topic: self.topic.clone(), payload, ..Default::default() }],
            ..Default::default()
        };
        let (started, mut failures) = (Instant::now(), 0);
        while let Some(problem) = self.attempt(request.clone()).await? {
            if started.elapsed() > DELIVERY_TIMEOUT {
                return Err(format!("The records may not be written: {problem}").into());
            }
            eprintln!("retrying: {problem}");
            self.channels.rotate_left(1);
            connection::back_off(failures).await;
            failures += 1;
        }
        Ok(())
    }

    /// Returns the reason if the request must be repeated, and fails if that would not help.
    async fn attempt(&self, request: ProduceRequest) -> Result<Option<String>, Box<dyn Error>> {
        let mut log = LogServiceClient::with_interceptor(self.channels[0].clone(), connection::login);
        let response = match timeout(REQUEST_TIMEOUT, log.produce(request)).await {
            Ok(Ok(response)) => response.into_inner(),
            Ok(Err(status)) if connection::is_retriable(&status) => return Ok(Some(status.message().into())),
            Ok(Err(status)) => return Err(status.into()),
            Err(elapsed) => return Ok(Some(elapsed.to_string())),
        };
        match response.results.into_iter().filter_map(|result| result.error).min_by_key(|error| error.retriable()) {
            Some(error) if !error.retriable() => Err(error.message.into()),
            error => Ok(error.map(|error| error.message)),
        }
    }
}
