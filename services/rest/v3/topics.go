package v3

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/audit"
	"weir/services/rest/cluster"
)

type topicResource struct {
	resource
	Cluster       string   `json:"cluster_id"`
	Name          string   `json:"topic_name"`
	Internal      bool     `json:"is_internal"`
	Replication   int      `json:"replication_factor"`
	Count         int      `json:"partitions_count"`
	Partitions    related  `json:"partitions"`
	Configs       related  `json:"configs"`
	Reassignments related  `json:"partition_reassignments"`
	Operations    []string `json:"authorized_operations"`
}

func (a *API) listTopics(q *request) (any, error) {
	all, err := a.readTopics(q.Context(), q.cluster(), q.flag("includeAuthorizedOperations"))
	if err != nil {
		return nil, err
	}
	var out []*topicResource
	for i := range all {
		if !all[i].IsInternal {
			out = append(out, describeTopic(q, &all[i]))
		}
	}
	slices.SortFunc(out, func(a, b *topicResource) int { return cmp.Compare(a.Name, b.Name) })
	return newList("KafkaTopicList", q.link(q.cluster(), "topics"), out), nil
}

func (a *API) getTopic(q *request) (any, error) {
	t, err := a.readTopic(q.Context(), q.cluster(), q.PathValue("topic"),
		q.flag("include_authorized_operations"))
	if err != nil {
		return nil, err
	}
	return describeTopic(q, t), nil
}

func describeTopic(q *request, t *kmsg.MetadataResponseTopic) *topicResource {
	out := newTopicResource(q, *t.Topic)
	out.Internal = t.IsInternal
	out.Count = len(t.Partitions)
	if len(t.Partitions) > 0 {
		out.Replication = len(t.Partitions[0].Replicas)
	}
	out.Operations = operationNames(t.AuthorizedOperations)
	return out
}

func newTopicResource(q *request, name string) *topicResource {
	cluster := q.cluster()
	return &topicResource{
		resource: resource{"KafkaTopic", metadata{
			q.link(cluster, "topics", name), resourceName(cluster, "topic", name)}},
		Cluster:       cluster,
		Name:          name,
		Partitions:    q.related(cluster, "topics", name, "partitions"),
		Configs:       q.related(cluster, "topics", name, "configs"),
		Reassignments: q.related(cluster, "topics", name, "partitions", "-", "reassignment"),
		Operations:    []string{},
	}
}

// newTopic is the body of a request to create a topic.
type newTopic struct {
	Name        string            `json:"topic_name"`
	Count       *count            `json:"partitions_count"`
	Replication *count            `json:"replication_factor"`
	Assignments map[int32][]int32 `json:"replicas_assignments"`
	Configs     []struct {
		Name  string    `json:"name"`
		Value *anyValue `json:"value"`
	} `json:"configs"`
	Validate bool `json:"validate_only"`
}

func (a *API) createTopic(q *request) (any, error) {
	var body newTopic
	if err := q.readBody(&body, invalidPayload("Request body is empty. Data is required.")); err != nil {
		return nil, err
	}
	audit.Describe(q.Context(), audit.Request{Details: []string{audit.Resource("Topic", body.Name)}, OnlyValidates: body.Validate})
	if body.Name == "" {
		return nil, missingField("topic_name")
	}
	if !isName(body.Name, "._-", maxTopicName) || body.Name == "." || body.Name == ".." {
		return nil, invalidPayload("Invalid topic name.")
	}
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return nil, err
	}
	resp, err := body.request().RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	created := resp.Topics[0]
	if err := cluster.CheckCode(created.ErrorCode, created.ErrorMessage); err != nil {
		return nil, err
	}
	t := newTopicResource(q, body.Name)
	t.Count, t.Replication = int(created.NumPartitions), int(created.ReplicationFactor)
	status := http.StatusCreated
	if body.Validate {
		status = http.StatusOK
	}
	return &reply{status, t.Metadata.Self, t}, nil
}

// request returns the request to the cluster. A missing number stands for the default of the
// cluster.
func (n *newTopic) request() *kmsg.CreateTopicsRequest {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = n.Name
	t.NumPartitions, t.ReplicationFactor = -1, -1
	if len(n.Assignments) == 0 {
		if n.Count != nil {
			t.NumPartitions = int32(*n.Count)
		}
		if n.Replication != nil {
			t.ReplicationFactor = int16(*n.Replication)
		}
	}
	for partition, brokers := range n.Assignments {
		assignment := kmsg.NewCreateTopicsRequestTopicReplicaAssignment()
		assignment.Partition, assignment.Replicas = partition, brokers
		t.ReplicaAssignment = append(t.ReplicaAssignment, assignment)
	}
	for _, config := range n.Configs {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = config.Name, (*string)(config.Value)
		t.Configs = append(t.Configs, c)
	}
	topicsRequest := kmsg.NewPtrCreateTopicsRequest()
	topicsRequest.Topics = append(topicsRequest.Topics, t)
	topicsRequest.ValidateOnly = n.Validate
	return topicsRequest
}

func (a *API) addPartitions(q *request) (any, error) {
	var body struct {
		Count *count `json:"partitions_count"`
	}
	err := q.readBody(&body, invalidPayload("Request body is empty. Partitions_count is required."))
	if err != nil {
		return nil, err
	}
	if body.Count == nil {
		return nil, missingField("partitions_count")
	}
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return nil, err
	}
	t := kmsg.NewCreatePartitionsRequestTopic()
	t.Topic, t.Count = q.PathValue("topic"), int32(*body.Count)
	r := kmsg.NewPtrCreatePartitionsRequest()
	r.Topics = append(r.Topics, t)
	resp, err := r.RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	if err := cluster.CheckCode(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage); err != nil {
		return nil, err
	}
	a.producer.RefreshMetadata() // the next records can be for the new partitions
	return a.awaitPartitions(q, int(*body.Count))
}

const (
	metadataPause = 50 * time.Millisecond
	metadataTries = 40
)

// awaitPartitions returns a topic when a broker knows all its partitions. Some brokers learn of new
// partitions a moment after the controller has answered.
func (a *API) awaitPartitions(q *request, count int) (any, error) {
	for tries := 1; ; tries++ {
		t, err := a.readTopic(q.Context(), q.cluster(), q.PathValue("topic"), false)
		switch {
		case err != nil:
			return nil, err
		case len(t.Partitions) >= count, tries == metadataTries:
			return describeTopic(q, t), nil
		}
		select {
		case <-time.After(metadataPause):
		case <-q.Context().Done():
			return nil, q.Context().Err()
		}
	}
}

func (a *API) deleteTopic(q *request) (any, error) {
	if _, err := a.readCluster(q.Context(), q.cluster()); err != nil {
		return nil, err
	}
	name := q.PathValue("topic")
	t := kmsg.NewDeleteTopicsRequestTopic()
	t.Topic = &name
	r := kmsg.NewPtrDeleteTopicsRequest()
	r.TopicNames, r.Topics = []string{name}, append(r.Topics, t)
	resp, err := r.RequestWith(q.Context(), a.producer.Client)
	if err != nil {
		return nil, err
	}
	if err := cluster.CheckCode(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage); err != nil {
		return nil, err
	}
	return noContent, nil
}
