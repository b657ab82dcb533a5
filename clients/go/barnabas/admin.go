// Creates, describes and deletes topics, and reports the lag of groups.

package barnabas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	pb "barnabas.example/client/barnabas/v1"
)

const (
	adminTimeout      = 30 * time.Second
	maxOffsetsPerCall = 5000
)

// TopicConfig describes a new topic. Zero values select the cluster's defaults.
type TopicConfig struct {
	Partitions        int32
	ReplicationFactor int32
	Configs           map[string]string
	// IfNotExists makes an existing topic no error.
	IfNotExists bool
}

// TopicDescription is the result of [Client.DescribeTopic].
type TopicDescription struct {
	Name       string
	Partitions []PartitionDescription
	// Configs has all values in effect, including defaults.
	Configs map[string]string
}

// PartitionDescription says which brokers hold a partition.
type PartitionDescription struct {
	Partition int32
	// Leader is -1 if there is none.
	Leader                   int32
	Replicas, InSyncReplicas []int32
}

// GroupLag is the result of [Client.GroupLag].
type GroupLag struct {
	Members    int
	Total      int64
	Partitions []PartitionLag
}

// PartitionLag says how far a group is behind in one partition. CommittedOffset and Lag are -1 if it has not committed.
type PartitionLag struct {
	TopicPartition
	CommittedOffset, EndOffset, Lag int64
}

type adminCall func(method string, request, response proto.Message) error

// administer retries the operation until ctx ends, or for 30 seconds if it has no deadline.
func (c *Client) administer(ctx context.Context, what string, operation func(adminCall) error) error {
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, adminTimeout)
		defer cancel()
	}
	// All attempts share the id, so a retry gets the response of an attempt that has already made the change.
	ctx = metadata.AppendToOutgoingContext(ctx, "barnabas-request-id", newID())
	again := func(err error) bool { return isRetriable(err) && !errors.Is(err, ErrNotFound) }
	return c.retry(ctx, what, again, func() error {
		return operation(func(method string, request, response proto.Message) error {
			return c.attempt(ctx, what, method, request, response)
		})
	})
}

func (c *Client) noteChange(offset int64) {
	for known := c.metadataOffset.Load(); offset > known && !c.metadataOffset.CompareAndSwap(known, offset); {
		known = c.metadataOffset.Load()
	}
}

// CreateTopic creates a topic. It fails with [ErrAlreadyExists] if there is one with this name.
func (c *Client) CreateTopic(ctx context.Context, name string, config TopicConfig) error {
	topic := &pb.NewTopic{Name: name, Configs: config.Configs}
	if config.Partitions != 0 {
		topic.Partitions = &config.Partitions
	}
	if config.ReplicationFactor != 0 {
		topic.ReplicationFactor = &config.ReplicationFactor
	}
	request := &pb.CreateTopicsRequest{Topics: []*pb.NewTopic{topic}, TimeoutMs: c.serverTimeout()}
	return c.administer(ctx, fmt.Sprintf("create topic %q", name), func(call adminCall) error {
		response := &pb.CreateTopicsResponse{}
		err := call(pb.AdminService_CreateTopics_FullMethodName, request, response)
		if err == nil {
			c.noteChange(response.MetadataOffset)
			err = fromProto(response.Results[0].Error)
		}
		if config.IfNotExists && errors.Is(err, ErrAlreadyExists) {
			return nil
		}
		return err
	})
}

// DeleteTopic deletes a topic and its records. It fails with [ErrNotFound] if there is none with this name.
func (c *Client) DeleteTopic(ctx context.Context, name string) error {
	request := &pb.DeleteTopicsRequest{Names: []string{name}, TimeoutMs: c.serverTimeout()}
	mayBeGone := false
	return c.administer(ctx, fmt.Sprintf("delete topic %q", name), func(call adminCall) error {
		response := &pb.DeleteTopicsResponse{}
		err := call(pb.AdminService_DeleteTopics_FullMethodName, request, response)
		if err == nil {
			c.noteChange(response.MetadataOffset)
			err = fromProto(response.Results[0].Error)
		}
		if mayBeGone && errors.Is(err, ErrNotFound) {
			return nil
		}
		mayBeGone = mayBeGone || isAmbiguous(err)
		return err
	})
}

func (c *Client) metadata(call adminCall, request *pb.GetMetadataRequest) (*pb.GetMetadataResponse, error) {
	response := &pb.GetMetadataResponse{}
	err := call(pb.MetadataService_GetMetadata_FullMethodName, request, response)
	if err == nil && response.MetadataOffset < c.metadataOffset.Load() {
		return nil, transient("BROKER_NOT_AVAILABLE", "the gateway has not seen this client's last change yet")
	}
	return response, err
}

// ListTopics returns the sorted names of all topics except the internal ones.
func (c *Client) ListTopics(ctx context.Context) (names []string, err error) {
	err = c.administer(ctx, "list topics", func(call adminCall) error {
		names = nil
		pageSize, summaries := int32(10_000), true
		request := &pb.GetMetadataRequest{PageSize: &pageSize, Summaries: &summaries}
		for {
			page, err := c.metadata(call, request)
			if err != nil {
				names = nil
				return err
			}
			for _, topic := range page.Topics {
				if !topic.Internal {
					names = append(names, topic.Name)
				}
			}
			if page.NextPageToken == nil {
				return nil
			}
			request.PageToken = page.NextPageToken
		}
	})
	slices.Sort(names)
	// A node of an earlier release returns all topics, even if it is asked to continue the list.
	names = slices.Compact(names)
	return names, err
}

// DescribeTopic returns a topic's partitions and configuration. It fails with [ErrNotFound] if there is no such topic.
func (c *Client) DescribeTopic(ctx context.Context, name string) (description *TopicDescription, err error) {
	resource := &pb.ConfigResource{Type: pb.ConfigResourceType_CONFIG_RESOURCE_TYPE_TOPIC, Name: name}
	err = c.administer(ctx, fmt.Sprintf("describe topic %q", name), func(call adminCall) error {
		response, err := c.metadata(call, &pb.GetMetadataRequest{Topics: []string{name}})
		topics := response.GetTopics()
		if err != nil {
			return err
		}
		if err := fromProto(topics[0].Error); err != nil {
			return err
		}
		configs := &pb.DescribeConfigsResponse{}
		if err := call(pb.AdminService_DescribeConfigs_FullMethodName, &pb.DescribeConfigsRequest{Resources: []*pb.ConfigResource{resource}}, configs); err != nil {
			return err
		}
		if err := fromProto(configs.Results[0].Error); err != nil {
			return err
		}
		description = &TopicDescription{Name: name, Configs: map[string]string{}}
		for _, p := range topics[0].Partitions {
			description.Partitions = append(description.Partitions, PartitionDescription{p.Partition, p.Leader, p.Replicas, p.Isr})
		}
		for _, entry := range configs.Results[0].Entries {
			description.Configs[entry.Key] = entry.Value
		}
		return nil
	})
	return description, err
}

// GroupLag returns how far a consumer group or a queue's group is behind. It fails with [ErrNotFound] if there is none.
func (c *Client) GroupLag(ctx context.Context, group string) (lag *GroupLag, err error) {
	err = c.administer(ctx, fmt.Sprintf("get the lag of group %q", group), func(call adminCall) error {
		response := &pb.DescribeGroupsResponse{}
		err := call(pb.GroupService_DescribeGroups_FullMethodName, &pb.DescribeGroupsRequest{GroupIds: []string{group}}, response)
		if err != nil {
			return err
		}
		if err = fromProto(response.Groups[0].Error); err == nil {
			lag, err = consumerLag(call, response.Groups[0])
		} else if errors.Is(err, ErrNotFound) {
			lag, err = queueLag(call, group)
		}
		return err
	})
	return lag, err
}

func (g *GroupLag) add(p PartitionLag) {
	g.Partitions = append(g.Partitions, p)
	g.Total += max(0, p.Lag)
}

func consumerLag(call adminCall, group *pb.DescribedGroup) (*GroupLag, error) {
	fetched := &pb.FetchOffsetsResponse{}
	if err := call(pb.GroupService_FetchOffsets_FullMethodName, &pb.FetchOffsetsRequest{GroupId: group.GroupId}, fetched); err != nil {
		return nil, err
	}
	if err := fromProto(fetched.Error); err != nil {
		return nil, err
	}
	committed := map[TopicPartition]int64{}
	for _, member := range group.Members {
		for _, p := range member.Assignment {
			committed[TopicPartition{p.Topic, p.Partition}] = -1
		}
	}
	for _, offset := range fetched.Offsets {
		if err := fromProto(offset.Error); err != nil {
			return nil, err
		}
		if offset.Offset >= 0 {
			committed[TopicPartition{offset.Partition.Topic, offset.Partition.Partition}] = offset.Offset
		}
	}
	lag := &GroupLag{Members: len(group.Members)}
	for names := range slices.Chunk(slices.SortedFunc(maps.Keys(committed), TopicPartition.compare), maxOffsetsPerCall) {
		request, ends := &pb.ListOffsetsRequest{}, &pb.ListOffsetsResponse{}
		for _, name := range names {
			latest := &pb.ListOffsetsEntry_Latest{Latest: true}
			entry := &pb.ListOffsetsEntry{Topic: name.Topic, Partition: name.Partition, Spec: latest}
			if offset := committed[name]; offset >= 0 {
				entry.LagFrom = &offset
			}
			request.Entries = append(request.Entries, entry)
		}
		if err := call(pb.LogService_ListOffsets_FullMethodName, request, ends); err != nil {
			return nil, err
		}
		for i, end := range ends.Results {
			if err := fromProto(end.Error); err != nil {
				return nil, err
			}
			p := PartitionLag{names[i], committed[names[i]], end.Offset, -1}
			if end.Lag != nil {
				p.Lag = *end.Lag
			} else if p.CommittedOffset >= 0 { // Older brokers do not count records.
				p.Lag = max(0, p.EndOffset-p.CommittedOffset)
			}
			lag.add(p)
		}
	}
	return lag, nil
}

func queueLag(call adminCall, group string) (*GroupLag, error) {
	response := &pb.DescribeShareGroupsResponse{}
	if err := call(pb.ShareService_DescribeShareGroups_FullMethodName, &pb.DescribeShareGroupsRequest{GroupIds: []string{group}}, response); err != nil {
		return nil, err
	}
	if err := fromProto(response.Groups[0].Error); err != nil {
		return nil, err
	}
	lag := &GroupLag{Members: len(response.Groups[0].Members)}
	for _, p := range response.Groups[0].Partitions {
		if p.Depth < 0 {
			return nil, transient("LEADER_NOT_AVAILABLE", "the end offset of topic %q, partition %d is not known yet", p.Topic, p.Partition)
		}
		lag.add(PartitionLag{TopicPartition{p.Topic, p.Partition}, p.StartOffset, p.EndOffset, p.Depth})
	}
	return lag, nil
}
