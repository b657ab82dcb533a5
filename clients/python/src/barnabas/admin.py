"""Creates, describes and deletes topics, and reports the lag of groups."""

from __future__ import annotations

import uuid
from collections.abc import Mapping
from dataclasses import dataclass

from ._connection import Connection, Method
from ._status import check, make_error
from .errors import AlreadyExistsError, BarnabasError, NotFoundError
from .v1 import admin_service_pb2 as admin
from .v1 import group_service_pb2 as groups
from .v1 import log_service_pb2 as logs
from .v1 import metadata_service_pb2 as metadata
from .v1 import share_service_pb2 as shares

_CREATE_TOPICS = Method("AdminService/CreateTopics", admin.CreateTopicsResponse)
_DELETE_TOPICS = Method("AdminService/DeleteTopics", admin.DeleteTopicsResponse)
_DESCRIBE_CONFIGS = Method("AdminService/DescribeConfigs", admin.DescribeConfigsResponse)
_DESCRIBE_GROUPS = Method("GroupService/DescribeGroups", groups.DescribeGroupsResponse)
_DESCRIBE_SHARE_GROUPS = Method("ShareService/DescribeShareGroups", shares.DescribeShareGroupsResponse)
_FETCH_OFFSETS = Method("GroupService/FetchOffsets", groups.FetchOffsetsResponse)
_LIST_OFFSETS = Method("LogService/ListOffsets", logs.ListOffsetsResponse)
_PAGE_SIZE = 10_000

GET_METADATA = Method("MetadataService/GetMetadata", metadata.GetMetadataResponse)


@dataclass(frozen=True)
class PartitionDescription:
    partition: int
    leader: int | None
    replicas: list[int]
    in_sync_replicas: list[int]


@dataclass(frozen=True)
class TopicDescription:
    name: str
    partitions: list[PartitionDescription]
    configs: dict[str, str]
    """All configuration values in effect, including defaults."""


@dataclass(frozen=True)
class PartitionLag:
    topic: str
    partition: int
    committed_offset: int | None
    end_offset: int
    lag: int | None
    """The number of unprocessed offsets. None if the group has committed nothing for the partition."""


@dataclass(frozen=True)
class GroupLag:
    group: str
    members: int
    partitions: list[PartitionLag]

    @property
    def total(self) -> int:
        return sum(one.lag or 0 for one in self.partitions)


def _is_missing(error: BarnabasError) -> bool:
    return isinstance(error, NotFoundError)


def _is_ambiguous(error: BarnabasError) -> bool:
    """Whether the cluster may have applied a request that failed with this error."""
    return error.code in ("NETWORK_EXCEPTION", "REQUEST_TIMED_OUT") and "failed to connect" not in error.message


class Admin:
    """Available as `Client.admin`. Each method retries transient errors for `timeout` seconds."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._metadata_offset = 0

    def create_topic(
        self,
        name: str,
        partitions: int | None = None,
        *,
        replication_factor: int | None = None,
        configs: Mapping[str, str | int | bool] | None = None,
        exist_ok: bool = False,
        timeout: float = 30,
    ) -> None:
        """Creates a topic. Omitted settings take the cluster's defaults. Raises AlreadyExistsError."""
        what = f'create topic "{name}"'
        values = {key: str(v).lower() if isinstance(v, bool) else str(v) for key, v in (configs or {}).items()}
        topic = admin.NewTopic(name=name, partitions=partitions, replication_factor=replication_factor, configs=values)
        request = admin.CreateTopicsRequest(topics=[topic], timeout_ms=self._connection.server_timeout_ms)
        request_id = uuid.uuid4().hex

        def attempt() -> None:
            try:
                response = self._connection.attempt(_CREATE_TOPICS, request, what, request_id=request_id)
                self._metadata_offset = max(self._metadata_offset, response.metadata_offset)
                check(response.results[0])
            except AlreadyExistsError:
                if not exist_ok:
                    raise

        self._connection.retrying(what, timeout, attempt)

    def delete_topic(self, name: str, *, missing_ok: bool = False, timeout: float = 30) -> None:
        """Deletes a topic and its records. Raises NotFoundError."""
        what = f'delete topic "{name}"'
        request = admin.DeleteTopicsRequest(names=[name], timeout_ms=self._connection.server_timeout_ms)
        request_id = uuid.uuid4().hex

        def attempt() -> None:
            nonlocal missing_ok
            try:
                response = self._connection.attempt(_DELETE_TOPICS, request, what, request_id=request_id)
                self._metadata_offset = max(self._metadata_offset, response.metadata_offset)
                check(response.results[0])
            except BarnabasError as error:
                if not (missing_ok and _is_missing(error)):
                    missing_ok = missing_ok or _is_ambiguous(error)
                    raise

        self._connection.retrying(what, timeout, attempt, _is_missing)

    def list_topics(self, *, timeout: float = 30) -> list[str]:
        """Returns the names of all topics except the internal ones."""

        def attempt() -> list[str]:
            # A node of an earlier release returns all topics, even if it is asked to continue the list.
            names: set[str] = set()
            request = metadata.GetMetadataRequest(page_size=_PAGE_SIZE, summaries=True)
            while True:
                response = self._metadata(request, "list topics")
                names.update(topic.name for topic in response.topics if not topic.internal)
                if not response.next_page_token:
                    return sorted(names)
                request.page_token = response.next_page_token

        return self._connection.retrying("list topics", timeout, attempt)

    def describe_topic(self, name: str, *, timeout: float = 30) -> TopicDescription:
        """Returns a topic's partitions and configuration. Raises NotFoundError."""
        what = f'describe topic "{name}"'
        resource = admin.ConfigResource(type=admin.CONFIG_RESOURCE_TYPE_TOPIC, name=name)

        def attempt() -> TopicDescription:
            topic = self._metadata(metadata.GetMetadataRequest(topics=[name]), what).topics[0]
            check(topic)
            request = admin.DescribeConfigsRequest(resources=[resource])
            configs = self._connection.attempt(_DESCRIBE_CONFIGS, request, what).results[0]
            check(configs)
            partitions = [
                PartitionDescription(p.partition, None if p.leader < 0 else p.leader, list(p.replicas), list(p.isr))
                for p in topic.partitions
            ]
            return TopicDescription(name, partitions, {entry.key: entry.value for entry in configs.entries})

        return self._connection.retrying(what, timeout, attempt, _is_missing)

    def group_lag(self, group: str, *, timeout: float = 30) -> GroupLag:
        """Returns how far a consumer group or a queue's group is behind. Raises NotFoundError."""
        what = f'get the lag of group "{group}"'

        def attempt() -> GroupLag:
            request = groups.DescribeGroupsRequest(group_ids=[group])
            described = self._connection.attempt(_DESCRIBE_GROUPS, request, what).groups[0]
            try:
                check(described)
            except NotFoundError:
                return self._queue_lag(group, what)
            return self._consumer_lag(described, what)

        return self._connection.retrying(what, timeout, attempt, _is_missing)

    def _metadata(self, request: metadata.GetMetadataRequest, what: str) -> metadata.GetMetadataResponse:
        response = self._connection.attempt(GET_METADATA, request, what)
        if response.metadata_offset < self._metadata_offset:
            raise make_error("BROKER_NOT_AVAILABLE", "the gateway has not seen this client's last change yet", True)
        return response

    def _consumer_lag(self, group: groups.DescribedGroup, what: str) -> GroupLag:
        fetched = self._connection.attempt(_FETCH_OFFSETS, groups.FetchOffsetsRequest(group_id=group.group_id), what)
        check(fetched)
        committed: dict[tuple[str, int], int | None] = {
            (one.topic, one.partition): None for member in group.members for one in member.assignment
        }
        for offset in fetched.offsets:
            check(offset)
            if offset.offset >= 0:
                committed[offset.partition.topic, offset.partition.partition] = offset.offset
        entries = [
            logs.ListOffsetsEntry(topic=topic, partition=at, latest=True, lag_from=committed[topic, at])
            for topic, at in sorted(committed)
        ]
        partitions = []
        for first in range(0, len(entries), 5000):
            request = logs.ListOffsetsRequest(entries=entries[first : first + 5000])
            for end in self._connection.attempt(_LIST_OFFSETS, request, what).results:
                check(end)
                position = committed[end.topic, end.partition]
                lag = None if position is None else max(0, end.offset - position)
                if end.HasField("lag"):  # Older brokers do not count records.
                    lag = end.lag
                partitions.append(PartitionLag(end.topic, end.partition, position, end.offset, lag))
        return GroupLag(group.group_id, len(group.members), partitions)

    def _queue_lag(self, group: str, what: str) -> GroupLag:
        request = shares.DescribeShareGroupsRequest(group_ids=[group])
        described = self._connection.attempt(_DESCRIBE_SHARE_GROUPS, request, what).groups[0]
        check(described)
        if any(one.depth < 0 for one in described.partitions):
            raise make_error("LEADER_NOT_AVAILABLE", "the end offset of a partition is not known yet", True)
        partitions = [
            PartitionLag(one.topic, one.partition, one.start_offset, one.end_offset, one.depth)
            for one in described.partitions
        ]
        return GroupLag(group, len(described.members), partitions)
