# Writes ten records to a topic and reads them back. Requires only the code generated from proto/.
require 'barnabas/v1/log_service_services_pb'
require_relative 'connection'
include Barnabas::V1

address, topic = ARGV.fetch(0, '127.0.0.1:7600'), ARGV.fetch(1, 'greetings')
barnabas = connect(LogService, address)

records = Array.new(10) { |n| Record.new(key: "key-#{n % 3}", value: "hello #{n}") }
entry = ProduceEntry.new(topic: topic, records: RecordList.new(records: records))
barnabas.produce(ProduceRequest.new(entries: [entry])).results.each do |result|
  abort "not written: #{result.error.message}" if result.error
  puts "wrote to partition #{result.partition} from offset #{result.base_offset}"
end

start = StartPosition.new(earliest: true)
barnabas.consume(ConsumeRequest.new(topic: topic, start: start, stop_at_end: true)).each do |message|
  message.records.each { |record| puts "#{record.partition} #{record.offset} #{record.key} #{record.value}" }
end
