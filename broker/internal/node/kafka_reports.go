package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"weir/broker/internal/cluster/bootstrap"
	"weir/broker/internal/cluster/rpc"
	"weir/broker/internal/remote/kafkadata"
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

// discoverWithKafka is bootstrap.Find for a node that is about to take over Kafka's data.
func (cl *cluster) discoverWithKafka(ctx context.Context, c bootstrap.Config) (*bootstrap.Founding, error) {
	if cl.storage.kafka.HasOthers() {
		cl.log.Info("looking for the other nodes", "hint", allNodesHint)
	}
	defer cl.reportKafkaData(ctx)()
	discovered, err := bootstrap.Find(ctx, c)
	if err != nil && cl.storage.kafka.HasOthers() {
		err = fmt.Errorf("%w; %s", err, allNodesHint)
	}
	return discovered, err
}

// reportKafkaData tells the controllers what this broker has of Kafka's data, until stop is called.
// They found the cluster only with the reports of all brokers that have replicas.
func (cl *cluster) reportKafkaData(ctx context.Context) (stop func()) {
	if cl.settings.HasRole("controller") {
		return func() {}
	}
	config := cl.storage.kafkaConfig()
	q := kafkaQuestion{Own: kafkadata.ReportOf(cl.storage.kafka, &config)}
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	for _, address := range cl.seeds() {
		running.Go(func() {
			for ctx.Err() == nil {
				pause := reportPause
				if cl.calls.Call(ctx, address, rpc.KafkaData, q, &kafkadata.Report{}) != nil {
					pause = agreementPause // bootstrap.Find says why the controller does not answer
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
