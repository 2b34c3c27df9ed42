package fetchwake

import (
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// interval is the longest time for which a lost wake-up delays a consumer.
const interval = time.Second

// Start wakes the fetch loops of a client periodically, until the client is closed. A single
// wake-up after each call would not be enough: the old loop can exit at any later time, and would
// discard that one too.
func Start(client *kgo.Client) {
	go func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				// Without topics, this resumes nothing that is paused. It only starts the loops
				// that are not running, and these send no request if there is nothing to fetch.
				client.ResumeFetchTopics()
			case <-client.Context().Done():
				return
			}
		}
	}()
}
