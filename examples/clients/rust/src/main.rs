//! A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
//!
//!     cargo run -- HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]

use std::{collections::BTreeMap, env, error::Error, fmt::Display, time::Duration};

use prost::Message;
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};
use tokio::sync::watch;
use tokio::time::{Instant, interval_at, sleep_until, timeout};
use tokio_stream::{StreamExt, wrappers::UnboundedReceiverStream};
use tonic::{Status, transport::Channel};
use uuid::Uuid;

use barnabas::group_service_client::GroupServiceClient;
use barnabas::{subscribe_request::Request, subscribe_response::Response, *};

mod connection;

#[allow(dead_code)]
mod barnabas {
    tonic::include_proto!("barnabas.v1");
}

const INTERVAL_HEADER: &str = "barnabas-heartbeat-interval-ms";
const INTERVAL: Duration = Duration::from_secs(3);
const MAX_SILENCE: Duration = Duration::from_secs(9);
/// By default, nginx ends a stream after 1 MiB of requests.
const RENEW_AFTER_BYTES: usize = 512 << 10;
const MEMBERSHIP_ERRORS: [&str; 3] = ["UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "STALE_MEMBER_EPOCH"];

/// Your code goes here, and may block. A panic ends the program, and the record is delivered again.
fn process(partition: i32, record: &ConsumedRecord) {
    println!("{partition} {} {}", record.offset, String::from_utf8_lossy(record.value()));
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [addresses, group, topic, instance @ ..] = &arguments[..] else {
        return Err("usage: group HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]".into());
    };
    let start = SubscribeStart {
        group_id: group.clone(),
        topics: vec![topic.clone()],
        instance_id: instance.first().cloned().unwrap_or_default(),
        client_id: "rust".into(),
        auto_offset_reset: AutoOffsetReset::Earliest as i32,
        auto_commit_interval_ms: 1000,
        max_record_bytes: Some(60 << 20), // Larger records arrive as placeholders.
        ..Default::default()
    };
    let (mut member, mut stopping) = (Member::new(start), stop_on_signal()?);
    for address in addresses.split(',').cycle() {
        let status = loop {
            match member.subscribe(connection::endpoint(address)?.connect_lazy(), address, &mut stopping).await {
                Ok(()) if *stopping.borrow() => return Ok(()),
                Ok(()) => {}
                Err(status) => break status,
            }
        };
        if status.metadata().get("barnabas-error-code").is_some_and(|code| MEMBERSHIP_ERRORS.iter().any(|entry| code == entry)) {
            print("lost", member.positions.keys());
            member = Member::new(member.start);
        } else if !connection::is_retriable(&status) {
            return Err(status.into());
        }
        eprintln!("{address}: {}", status.message());
        connection::back_off(member.failures).await;
        member.failures += 1;
        if *stopping.borrow() {
            break;
        }
    }
    Ok(())
}

fn stop_on_signal() -> std::io::Result<watch::Receiver<bool>> {
    let (mut interrupt, mut terminate) = (signal(SignalKind::interrupt())?, signal(SignalKind::terminate())?);
    let (stop, stopping) = watch::channel(false);
    tokio::spawn(async move {
        tokio::select! { _ = interrupt.recv() => {}, _ = terminate.recv() => {} }
        stop.send_replace(true);
    });
    Ok(stopping)
}

/// The client's half of a stream.
struct Outbox {
    /// Sending None half-closes the stream.
    sender: UnboundedSender<Option<SubscribeRequest>>,
    is_half_closed: bool,
    sent_bytes: usize,
}

impl Outbox {
    /// Without a request, sends a heartbeat.
    fn send(&mut self, request: Option<Request>) {
        let message = SubscribeRequest { heartbeat: request.is_none().then_some(true), request };
        self.sent_bytes += message.encoded_len() + 5;
        let _ = self.sender.send(Some(message)); // The responses report a broken stream.
    }

    fn half_close(&mut self) {
        self.is_half_closed = true;
        let _ = self.sender.send(None);
    }
}

struct Member {
    start: SubscribeStart,
    /// The next offset to process in each assigned partition.
    positions: BTreeMap<i32, SubscribePosition>,
    id: String,
    /// 0 until the member has joined.
    epoch: i32,
    incarnation: i32,
    failures: u32,
}

impl Member {
    fn new(start: SubscribeStart) -> Self {
        Self { start, positions: BTreeMap::new(), id: Uuid::new_v4().to_string(), epoch: 0, incarnation: 0, failures: 0 }
    }

    /// Runs one stream. Returns Ok after leaving the group, or to have the stream renewed.
    async fn subscribe(&mut self, channel: Channel, address: &str, stopping: &mut watch::Receiver<bool>) -> Result<(), Status> {
        let mut client = GroupServiceClient::with_interceptor(channel, connection::login).max_decoding_message_size(64 << 20);
        let (sender, receiver) = unbounded_channel();
        let mut outbox = Outbox { sender, is_half_closed: false, sent_bytes: 0 };
        outbox.send(Some(Request::Start(self.next_start())));
        // Dropping the outbox must not end the requests, because a half-close means "leave the group".
        let requests = UnboundedReceiverStream::new(receiver).chain(tokio_stream::pending()).map_while(|message| message);
        let mut request = tonic::Request::new(requests);
        request.metadata_mut().insert(INTERVAL_HEADER, (INTERVAL.as_millis() as u64).into());
        let silent = || Status::unavailable("the gateway is silent");
        let response = timeout(MAX_SILENCE, client.subscribe(request)).await.map_err(|_| silent())??;
        let has_heartbeats = response.metadata().contains_key(INTERVAL_HEADER);
        let mut responses = response.into_inner();
        let (mut heartbeats, mut heard_at) = (interval_at(Instant::now() + INTERVAL, INTERVAL), Instant::now());
        loop {
            let is_leaving = outbox.is_half_closed;
            tokio::select! {
                biased;
                // A half-close commits what is acknowledged and leaves the group. Later records go to another member.
                _ = stopping.wait_for(|is_set| *is_set), if !is_leaving => outbox.half_close(),
                _ = heartbeats.tick(), if has_heartbeats => outbox.send(None),
                message = responses.message() => {
                    match message?.map(|message| message.response) {
                        None if is_leaving => return Ok(()),
                        None => return Err(Status::unavailable("the gateway ended the stream")),
                        Some(Some(response)) if !is_leaving => self.handle(response, &mut outbox, address).await?,
                        Some(_) => {} // Includes heartbeats.
                    }
                    heard_at = Instant::now();
                }
                _ = sleep_until(heard_at + MAX_SILENCE), if has_heartbeats => return Err(silent()),
            }
            if outbox.sent_bytes > RENEW_AFTER_BYTES && !*stopping.borrow() {
                return Ok(());
            }
        }
    }

    fn next_start(&mut self) -> SubscribeStart {
        self.incarnation += 1;
        let resume = (self.epoch > 0).then(|| SubscribeResume {
            member_id: self.id.clone(),
            member_epoch: self.epoch,
            incarnation: self.incarnation,
            owned: self.positions.values().cloned().collect(),
        });
        SubscribeStart { member_id: Some(self.id.clone()), incarnation: Some(self.incarnation), resume, ..self.start.clone() }
    }

    async fn handle(&mut self, response: Response, outbox: &mut Outbox, address: &str) -> Result<(), Status> {
        match response {
            Response::Joined(joined) => {
                println!("joined {} {address}", joined.member_id);
                (self.id, self.epoch, self.incarnation) = (joined.member_id, joined.member_epoch, joined.incarnation);
                self.failures = 0;
            }
            Response::Assigned(assigned) => {
                self.epoch = assigned.member_epoch;
                print("assigned", assigned.positions.iter().map(|entry| format!("{}@{}", entry.partition, entry.offset)));
                self.positions.extend(assigned.positions.into_iter().map(|entry| (entry.partition, entry)));
            }
            Response::Sought(sought) => self.positions.extend(sought.positions.into_iter().map(|entry| (entry.partition, entry))),
            // The gateway commits and releases a revoked partition once all its records are acknowledged.
            Response::Revoked(revoked) => self.remove("revoked", revoked.partitions),
            Response::Lost(lost) => self.remove("lost", lost.partitions),
            Response::Records(batch) => {
                let position = batch.position.clone().unwrap_or_default();
                process_all(batch, outbox).await?;
                self.positions.insert(position.partition, position.clone());
                outbox.send(Some(Request::Ack(SubscribeAck { positions: vec![position] })));
            }
            Response::PartitionError(report) => {
                let error = report.error.unwrap_or_default();
                // Otherwise the member would keep a partition that it no longer reads.
                if report.partition.is_some() && !error.retriable() {
                    return Err(Status::failed_precondition(error.message));
                }
                eprintln!("{}", error.message);
            }
            Response::Committed(_) => {}
        }
        Ok(())
    }

    fn remove(&mut self, how: &str, partitions: Vec<GroupPartition>) {
        self.positions.retain(|partition, _| !partitions.iter().any(|gone| gone.partition == *partition));
        print(how, partitions.iter().map(|gone| gone.partition));
    }
}

/// Processes the records on another thread. Meanwhile `alive` keeps both the stream and the membership.
async fn process_all(batch: SubscribeRecords, outbox: &mut Outbox) -> Result<(), Status> {
    let mut work = tokio::task::spawn_blocking(move || {
        for record in &batch.records {
            match &record.error {
                Some(error) => eprintln!("skipped: {}", error.message),
                None => process(batch.partition, record),
            }
        }
    });
    loop {
        match timeout(INTERVAL, &mut work).await {
            Ok(outcome) => return outcome.map_err(|panic| Status::failed_precondition(panic.to_string())),
            Err(_) => outbox.send(Some(Request::Alive(SubscribeAlive {}))),
        }
    }
}

fn print(what: &str, partitions: impl Iterator<Item = impl Display>) {
    println!("{what}{}", partitions.map(|entry| format!(" {entry}")).collect::<String>());
}
