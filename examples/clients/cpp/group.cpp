// A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
//
//   group HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]
#include <csignal>
#include <iostream>
#include <map>
#include <mutex>
#include <sstream>
#include <thread>

#include "barnabas/v1/group_service.grpc.pb.h"
#include "connection.h"

using namespace barnabas::v1;
using Stream = grpc::ClientReaderWriter<SubscribeRequest, SubscribeResponse>;

class Member {
 public:
  Member(std::string group, std::string topic, std::string instance) {
    start_.set_group_id(group);
    start_.add_topics(topic);
    start_.set_instance_id(instance);
    start_.set_client_id("cpp");
    start_.set_auto_offset_reset(AUTO_OFFSET_RESET_EARLIEST);
    start_.set_auto_commit_interval_ms(1000);
  }

  // Runs one stream until it is stopped or fails.
  grpc::Status subscribe(const std::string& address) {
    const auto stub = GroupService::NewStub(connection::open(address));
    grpc::ClientContext context;
    const auto stream = stub->Subscribe(&context);
    {
      std::lock_guard lock(handling_);
      SubscribeRequest first;
      *first.mutable_start() = start();
      stream->Write(first);
      stream_ = stream.get();
      if (isStopping_) stream_->WritesDone();
    }
    for (SubscribeResponse response; stream->Read(&response);) {
      std::lock_guard lock(handling_);
      if (!isStopping_) handle(response, address);  // later records are redelivered to another member
    }
    std::lock_guard lock(handling_);
    stream_ = nullptr;
    return stream->Finish();
  }

  // A half-close commits the acknowledged records and leaves the group.
  void stop() {
    std::lock_guard lock(handling_);
    isStopping_ = true;
    if (stream_) stream_->WritesDone();
  }

  bool isStopping() {
    std::lock_guard lock(handling_);
    return isStopping_;
  }

 private:
  SubscribeStart start() {
    if (resume_.member_id().empty()) return start_;
    resume_.set_incarnation(resume_.incarnation() + 1);
    resume_.clear_owned();
    for (const auto& [partition, position] : positions_) *resume_.add_owned() = position;
    *start_.mutable_resume() = resume_;
    return start_;
  }

  void handle(const SubscribeResponse& response, const std::string& address) {
    std::ostringstream line;
    if (response.has_joined()) {
      const auto& joined = response.joined();
      resume_.set_member_id(joined.member_id());
      resume_.set_member_epoch(joined.member_epoch());
      resume_.set_incarnation(joined.incarnation());
      line << "joined " << joined.member_id() << " " << address << "\n";
    } else if (response.has_assigned()) {
      resume_.set_member_epoch(response.assigned().member_epoch());
      line << "assigned";
      for (const auto& entry : response.assigned().positions()) {
        positions_[entry.partition()] = entry;
        line << " " << entry.partition() << "@" << entry.offset();
      }
      line << "\n";
    } else if (response.has_revoked()) {  // the next owner resumes from the committed offsets
      removePartitions(line << "revoked", response.revoked().partitions());
    } else if (response.has_lost()) {
      removePartitions(line << "lost", response.lost().partitions());
    } else if (response.has_records()) {
      const auto& batch = response.records();
      for (const auto& entry : batch.records()) line << batch.partition() << " " << entry.offset() << " " << entry.value() << "\n";
      positions_[batch.partition()] = batch.position();
      SubscribeRequest request;
      *request.mutable_ack()->add_positions() = batch.position();
      stream_->Write(request);
    } else if (response.has_partition_error()) {
      std::cerr << response.partition_error().error().message() << std::endl;
    }
    std::cout << line.str() << std::flush;
  }

  template <typename Partitions>
  void removePartitions(std::ostream& line, const Partitions& partitions) {
    for (const auto& entry : partitions) {
      positions_.erase(entry.partition());
      line << " " << entry.partition();
    }
    line << "\n";
  }

  std::mutex handling_;
  bool isStopping_ = false;
  Stream* stream_ = nullptr;
  SubscribeStart start_;
  SubscribeResume resume_;                      // the member's identity, used to resume after a stream fails
  std::map<int, SubscribePosition> positions_;  // the last reported position of each assigned partition
};

bool isNonRetriable(grpc::StatusCode code) {
  return code == grpc::INVALID_ARGUMENT || code == grpc::FAILED_PRECONDITION || code == grpc::UNIMPLEMENTED ||
         code == grpc::PERMISSION_DENIED || code == grpc::UNAUTHENTICATED;
}

int main(int count, char** arguments) {
  if (count < 4) {
    std::cerr << "usage: group HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]\n";
    return 1;
  }
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);  // before gRPC starts its threads, so that only the thread below receives signals

  Member member(arguments[2], arguments[3], count > 4 ? arguments[4] : "");
  std::thread([&] {
    int signal;
    sigwait(&signals, &signal);
    member.stop();
  }).detach();

  std::istringstream addresses(arguments[1]);
  for (std::string address;;) {
    if (!std::getline(addresses, address, ',')) {
      addresses.clear();
      addresses.seekg(0);
      continue;
    }
    const auto status = member.subscribe(address);
    if (member.isStopping()) return 0;
    if (isNonRetriable(status.error_code())) {
      std::cerr << "refused: " << status.error_message() << "\n";
      return 1;
    }
    std::cerr << address << ": " << status.error_message() << std::endl;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
  }
}
