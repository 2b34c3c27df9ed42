//go:build synctests

package virtual

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/memnet"
)

// A follower finishes a large response although it keeps getting new partitions.
func TestNewTopicsOnSlowLink(t *testing.T) {
	Run(t, Options{Secure: true, Set: []string{"message.max.bytes=5000000"}}, func(c *Cluster) {
		c.CreateTopic("before", []int32{1, 2, 3})
		c.CreateTopic("during", []int32{1, 2, 3})
		c.SetLinks(c.Nodes(), c.Nodes(), memnet.Link{Delay: 40 * time.Millisecond, Bandwidth: 6_000_000})
		c.Produce(&kgo.Record{Topic: "before", Value: make([]byte, 4_000_000)})

		admin := kadm.NewClient(c.Client())
		go func() {
			tick := time.Tick(time.Second)
			for i := 0; ; i++ {
				if _, err := admin.CreateTopic(c.Context(), 3, 3, nil, fmt.Sprint("new-", i)); err != nil {
					c.Logf("%d topics were created: %v", i, err)
					return
				}
				<-tick
			}
		}()
		c.Sleep(5 * time.Second)
		c.Produce(&kgo.Record{Topic: "during", Value: make([]byte, 4_000_000)})
	})
}

func TestFetchSessionsReturnToBaseline(t *testing.T) {
	Run(t, Options{}, func(c *Cluster) {
		c.StartWorkload(everything)
		admin := kadm.NewClient(c.Client())
		for range 30 {
			_, err := admin.CreateTopic(c.Context(), 3, 3, nil, "brief")
			c.Must(err)
			_, err = admin.DeleteTopic(c.Context(), "brief")
			c.Must(err)
		}
		c.Check()
	})
}
