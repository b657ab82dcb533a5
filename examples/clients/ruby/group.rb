# A consumer group member: shares the partitions of a topic, prints their records, and acknowledges them.
#
#   ruby group.rb HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]
require 'barnabas/v1/group_service_services_pb'
require_relative 'connection'
include Barnabas::V1

ADDRESSES, GROUP, TOPIC, INSTANCE = ARGV
abort 'usage: group.rb HOST:PORT[,HOST:PORT...] GROUP TOPIC [INSTANCE]' unless TOPIC
$stdout.sync = true

NON_RETRIABLE = [GRPC::InvalidArgument, GRPC::FailedPrecondition, GRPC::Unimplemented, GRPC::PermissionDenied,
                 GRPC::Unauthenticated].freeze

class Member
  def initialize
    @positions = {} # the last reported position of each assigned partition
    @requests = Queue.new
    @stopping = false
  end

  # A half-close commits the acknowledged records and leaves the group.
  def stop
    @stopping = true
    @requests.close
  end

  def run
    ADDRESSES.split(',').cycle do |address|
      subscribe(address)
    rescue *NON_RETRIABLE => error
      abort "refused: #{error.details}"
    rescue GRPC::BadStatus => error
      warn "#{address}: #{error.details}"
      sleep 0.1
    ensure
      return if @stopping
    end
  end

  private

  # Runs one stream until it is stopped or fails.
  def subscribe(address)
    @requests = Queue.new
    @requests << SubscribeRequest.new(start: start)
    @requests.close if @stopping
    requests = Enumerator.new { |out| while (request = @requests.pop) do out << request end }
    connect(GroupService, address).subscribe(requests).each do |response|
      handle(response, address) unless @stopping # later records are redelivered to another member
    end
  end

  def start
    first = SubscribeStart.new(group_id: GROUP, topics: [TOPIC], instance_id: INSTANCE.to_s, client_id: 'ruby',
                               auto_offset_reset: :AUTO_OFFSET_RESET_EARLIEST, auto_commit_interval_ms: 1_000)
    return first unless @joined

    @joined.incarnation += 1
    first.resume = SubscribeResume.new(member_id: @joined.member_id, member_epoch: @joined.member_epoch,
                                       incarnation: @joined.incarnation, owned: @positions.values)
    first
  end

  def handle(response, address)
    message = response.public_send(response.response)
    case response.response
    when :joined
      @joined = message # the member's identity, used to resume after a stream fails
      puts "joined #{message.member_id} #{address}"
    when :assigned
      @joined.member_epoch = message.member_epoch
      message.positions.each { |entry| @positions[entry.partition] = entry }
      puts ['assigned', *message.positions.map { |entry| "#{entry.partition}@#{entry.offset}" }].join(' ')
    when :revoked, :lost # the next owner resumes from the committed offsets
      message.partitions.each { |entry| @positions.delete(entry.partition) }
      puts [response.response, *message.partitions.map(&:partition)].join(' ')
    when :records
      message.records.each { |record| puts "#{message.partition} #{record.offset} #{record.value}" }
      @positions[message.partition] = message.position
      acknowledge(message.position)
    when :partition_error
      warn message.error.message
    end
  end

  def acknowledge(position)
    @requests << SubscribeRequest.new(ack: SubscribeAck.new(positions: [position]))
  rescue ClosedQueueError
    # This member is stopping, so the records are redelivered to another member.
  end
end

member = Member.new
%w[INT TERM].each { |signal| trap(signal) { member.stop } }
member.run
