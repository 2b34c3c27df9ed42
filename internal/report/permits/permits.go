package permits

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Lacks reports whether the user is known to lack a permission. It causes no denial itself.
type Lacks func(op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool

type key struct{}

// With returns a context in which the other functions ask lacks. In any other, they return false.
func With(ctx context.Context, lacks Lacks) context.Context {
	return context.WithValue(ctx, key{}, lacks)
}

func ask(ctx context.Context, op kmsg.ACLOperation, kind kmsg.ACLResourceType, name string) bool {
	lacks, ok := ctx.Value(key{}).(Lacks)
	return ok && lacks(op, kind, name)
}

// LacksOnCluster reports whether the user is known to lack a permission on the cluster.
func LacksOnCluster(ctx context.Context, op kmsg.ACLOperation) bool {
	return ask(ctx, op, kmsg.ACLResourceTypeCluster, "kafka-cluster")
}

// LacksOnTopic reports whether the user is known to lack a permission on a topic.
func LacksOnTopic(ctx context.Context, op kmsg.ACLOperation, topic string) bool {
	return ask(ctx, op, kmsg.ACLResourceTypeTopic, topic)
}

// LacksOnGroup reports whether the user is known to lack a permission on a group.
func LacksOnGroup(ctx context.Context, op kmsg.ACLOperation, group string) bool {
	return ask(ctx, op, kmsg.ACLResourceTypeGroup, group)
}
