package api

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/broker/internal/coordinator"
)

// BenchmarkManyNames measures requests of a few hundred kilobytes with n names. Their cost must not
// grow faster than n.
func BenchmarkManyNames(b *testing.B) {
	for name, request := range map[string]func(names []string) kmsg.Request{
		"delete topics twice": func(names []string) kmsg.Request {
			reversed := slices.Clone(names)
			slices.Reverse(reversed)
			return &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: slices.Concat(names, reversed)}
		},
		"delete groups": func(names []string) kmsg.Request { return &kmsg.DeleteGroupsRequest{Version: 2, Groups: names} },
		"delete offsets": func(names []string) kmsg.Request {
			q := &kmsg.OffsetDeleteRequest{Group: "g"}
			for _, name := range names {
				q.Topics = append(q.Topics, kmsg.OffsetDeleteRequestTopic{Topic: name, Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)})
			}
			return q
		},
	} {
		for _, n := range []int{2000, 50_000} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				w, g := groupWorld(b)
				g.answer = func(int) (any, error) { return nil, coordinator.ErrLoading }
				names := make([]string, n)
				for i := range names {
					names[i] = fmt.Sprintf("%05d", i)
				}
				for b.Loop() {
					q := request(names)
					w.send(q.GetVersion(), q)
				}
			})
		}
	}
}
