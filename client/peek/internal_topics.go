package peek

import (
	"context"
	"slices"

	"weir/client"
	"weir/protocol"
)

// InternalTopic is a topic in which brokers or a schema registry store their state. The texts are clauses.
type InternalTopic struct {
	Name    string
	Stores  string
	Deleted string // the consequence of deleting it or its records
	Grown   string // the consequence of adding partitions

	IsBrokers bool // it belongs to the brokers' coordinators
}

// FindInternalTopics returns the internal topics among names. A registry's are found by FindSchemaTopics.
func FindInternalTopics(ctx context.Context, c *client.Client, names ...string) (found []InternalTopic) {
	for _, t := range coordinatorTopics {
		if slices.Contains(names, t.Name) {
			found = append(found, t)
		}
	}
	const grown = "the registry needs exactly one partition, and would no longer start"
	for _, name := range FindSchemaTopics(ctx, c, names...) {
		if protocol.IsKeyTopic(name) {
			found = append(found, InternalTopic{Name: name, Stores: "the encryption keys of a schema registry", Grown: grown,
				Deleted: "existing records with encrypted fields can then no longer be decrypted"})
		} else {
			found = append(found, InternalTopic{Name: name, Stores: "the schemas of a schema registry", Grown: grown,
				Deleted: "after the registry restarts, existing records that use the deleted schemas can no longer be decoded"})
		}
	}
	return found
}

// coordinatorTopics belong to the brokers' coordinators, which choose a partition by hashing an id.
var coordinatorTopics = [...]InternalTopic{
	{Name: "__consumer_offsets", Stores: "the offsets of all consumer groups", IsBrokers: true,
		Deleted: "every group loses its offsets, and then skips or repeats records",
		Grown:   "groups would move to other partitions, lose their offsets, and then skip or repeat records"},
	{Name: "__transaction_state", Stores: "the state of all transactions", IsBrokers: true,
		Deleted: "open transactions then never end, and block read_committed consumers",
		Grown:   "transactional ids would move to other partitions, so that old producers are no longer fenced"},
	{Name: "__share_group_state", Stores: "the progress of all share groups", IsBrokers: true,
		Deleted: "every share group loses its progress, and then skips or repeats records",
		Grown:   "share groups would move to other partitions, lose their progress, and then skip or repeat records"},
}
