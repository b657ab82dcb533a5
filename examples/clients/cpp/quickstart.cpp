// Writes ten records to a topic and reads them back. Requires only the code generated from proto/.
#include <iostream>

#include "barnabas/v1/log_service.grpc.pb.h"
#include "connection.h"

using namespace barnabas::v1;

int main(int count, char** arguments) {
  const std::string address = count > 1 ? arguments[1] : "127.0.0.1:7600", topic = count > 2 ? arguments[2] : "greetings";
  const auto barnabas = LogService::NewStub(connection::open(address));

  ProduceRequest request;
  auto* entry = request.add_entries();
  entry->set_topic(topic);
  for (int n = 0; n < 10; n++) {
    auto* record = entry->mutable_records()->add_records();
    record->set_key("key-" + std::to_string(n % 3));
    record->set_value("hello " + std::to_string(n));
  }
  ProduceResponse response;
  grpc::ClientContext producing, consuming;
  grpc::Status status = barnabas->Produce(&producing, request, &response);
  for (const auto& result : response.results()) {
    if (result.has_error()) status = {grpc::StatusCode::ABORTED, result.error().message()};
    else std::cout << "wrote to partition " << result.partition() << " from offset " << result.base_offset() << "\n";
  }

  ConsumeRequest wanted;
  wanted.set_topic(topic);
  wanted.mutable_start()->set_earliest(true);
  wanted.set_stop_at_end(true);
  if (status.ok()) {
    const auto messages = barnabas->Consume(&consuming, wanted);
    for (ConsumeResponse message; messages->Read(&message);) {
      for (const auto& record : message.records())
        std::cout << record.partition() << " " << record.offset() << " " << record.key() << " " << record.value() << "\n";
    }
    status = messages->Finish();
  }
  if (!status.ok()) std::cerr << status.error_message() << "\n";
  return status.ok() ? 0 : 1;
}
