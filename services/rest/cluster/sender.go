package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

// maxMisses is how many records without a destination a sender takes. It remembers all their topics.
const maxMisses = 1000

// sender is a Kafka client that produces until it is replaced.
//
// A client refuses a topic that was deleted and created again. Purging the topic is no remedy: that
// restarts its sequence numbers under the same producer id and epoch, so a broker can acknowledge new
// records as duplicates without storing them. A new client has a new producer id.
type sender struct {
	client *kgo.Client
	close  func()
	users  sync.WaitGroup
	misses atomic.Int32
}

// acquire returns the current sender, which stays open until the caller calls users.Done.
func (p *Producer) acquire() *sender {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.sender.users.Add(1)
	return p.sender
}

// replace gives later records a new sender, unless old has been replaced already.
func (p *Producer) replace(old *sender) {
	p.lock.Lock()
	defer p.lock.Unlock()
	if p.sender != old {
		return
	}
	client, err := kgo.NewClient(p.Client.Opts()...)
	if err != nil {
		return // the records keep their error
	}
	ctx, retire := context.WithCancel(p.Client.Context())
	context.AfterFunc(ctx, client.Close)
	p.sender = &sender{client: client, close: retire}
	go func() {
		old.users.Wait()
		old.close()
	}()
}

// RefreshMetadata makes the producer look for new partitions.
func (p *Producer) RefreshMetadata() {
	s := p.acquire()
	defer s.users.Done()
	s.client.ForceMetadataRefresh()
}
