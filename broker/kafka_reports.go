package broker

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/kafkadata"
	"weir/broker/rpc"
)

// brokerReports has what the brokers without the role of a controller have of Kafka's data.
type brokerReports struct {
	mu     sync.Mutex
	byNode map[int32]*kafkadata.Report
}

func (x *brokerReports) addReport(r *kafkadata.Report) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.byNode == nil {
		x.byNode = map[int32]*kafkadata.Report{}
	}
	x.byNode[r.Node] = r
}

func (x *brokerReports) listReports() []*kafkadata.Report {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Values(x.byNode))
}

// reportPause is the time after which a broker repeats its report, because a controller may have
// been started again.
const reportPause = 2 * time.Second

// reportKafkaData tells the controllers what this broker has of Kafka's data, until stop is called.
// They found the cluster only with the reports of all brokers that have replicas.
func (b *Broker) reportKafkaData(ctx context.Context) (stop func()) {
	if b.kafka == nil || b.dirs.HasMetadata() || b.settings.HasRole("controller") {
		return func() {}
	}
	config := b.kafkaConfig()
	q := kafkaQuestion{Own: kafkadata.ReportOf(b.kafka, &config)}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, address := range b.seeds() {
		running.Go(func() {
			for ctx.Err() == nil {
				pause := reportPause
				if b.calls.Call(ctx, address, rpc.KafkaData, q, &kafkadata.Report{}) != nil {
					pause = agreementPause // findCluster says why the controller does not answer
				}
				select {
				case <-time.After(pause):
				case <-ctx.Done():
				}
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}
