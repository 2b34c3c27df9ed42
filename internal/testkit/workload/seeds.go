package workload

import (
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const reseedInterval = 30 * time.Second

// reseeder gives a client the current seeds when it cannot connect, as a DNS name would. Otherwise
// a client is stranded if all brokers change their addresses between two of its metadata requests.
type reseeder struct {
	options func() []kgo.Opt
	client  *kgo.Client
	next    atomic.Int64 // Unix time of the earliest next update
}

// OnNewClient implements kgo.HookNewClient.
func (r *reseeder) OnNewClient(client *kgo.Client) { r.client = client }

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (r *reseeder) OnBrokerConnect(_ kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	if err == nil || time.Now().Unix() < r.next.Load() {
		return
	}
	r.next.Store(time.Now().Add(reseedInterval).Unix())
	// Only a client can read options. This one never connects.
	current, err := kgo.NewClient(append([]kgo.Opt{kgo.DisableClientMetrics()}, r.options()...)...)
	if err != nil {
		return
	}
	defer current.Close()
	if seeds := seedsOf(current); !slices.Equal(seeds, seedsOf(r.client)) {
		_ = r.client.UpdateSeedBrokers(seeds...) // NewClient has validated them
	}
}

func seedsOf(client *kgo.Client) []string { return client.OptValue(kgo.SeedBrokers).([]string) }
