package differential

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
	compat "weir/compat-tests"
	"weir/internal/testkit/testseed"
)

const (
	defaultEpisodes = 1 // per profile
	episodeSteps    = 200
)

// randomSettings are added to settings. No timer may change a response during an episode.
var randomSettings = []string{
	"auto.create.topics.enable=false",
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
	"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
	"controller.quorum.append.linger.ms=0", "max.incremental.fetch.session.cache.slots=100000",
	// An assignment is computed within the heartbeat, and does not depend on topic ids.
	"group.consumer.assignors=range", "group.consumer.assignment.interval.ms=0", "group.share.assignment.interval.ms=0",
	"group.consumer.assignor.offload.enable=false", "group.share.assignor.offload.enable=false",
	// Nothing expires.
	"group.consumer.session.timeout.ms=3600000", "group.consumer.max.session.timeout.ms=3600000",
	"group.share.session.timeout.ms=3600000", "group.share.max.session.timeout.ms=3600000",
	"group.share.record.lock.duration.ms=3600000", "group.share.max.record.lock.duration.ms=3600000",
	"offsets.retention.check.interval.ms=86400000", "broker.session.timeout.ms=600000",
	// Neither retention nor compaction runs.
	"log.initial.task.delay.ms=86400000", "log.retention.check.interval.ms=86400000", "log.cleaner.backoff.ms=86400000",
	"log.cleaner.dedupe.buffer.size=4000000",
}

// action is a step of an episode. Its weight is its relative frequency.
type action struct {
	weight int
	run    func(*episode)
}

var (
	topicActions = []action{{2, (*episode).createTopic}, {1, (*episode).deleteTopic}, {1, (*episode).addPartitions}}
	logActions   = []action{{30, (*episode).produce}, {20, (*episode).fetch}, {30, (*episode).fetchInSession},
		{20, (*episode).listOffsets}, {4, (*episode).deleteRecords}, {6, (*episode).describeLog}}
	offsetActions = []action{{12, (*episode).commit}, {12, (*episode).fetchOffsets}, {3, (*episode).deleteOffsets},
		{2, (*episode).deleteGroups}, {12, (*episode).describeGroups}}
)

// profile is a mix of actions.
type profile struct {
	name    string
	setUp   func(*episode) // or nil
	actions []action
}

var profiles = []profile{
	{"log", nil, slices.Concat(topicActions, logActions, []action{{3, (*episode).configureLog}})},
	{"txn", nil, slices.Concat(topicActions, logActions, offsetActions, []action{{140, (*episode).transact}, {16, (*episode).describeTxns}})},
	{"classic", nil, slices.Concat(topicActions, offsetActions, []action{{70, (*episode).stepAnyClassic}, {15, (*episode).transact}})},
	{"consumer", nil, slices.Concat(topicActions, offsetActions, []action{{70, (*episode).stepConsumer}, {15, (*episode).transact}})},
	{"mixed", nil, slices.Concat(topicActions, offsetActions, []action{{40, (*episode).stepOnlyClassic}, {30, (*episode).stepConsumer}})},
	{"share", (*episode).setUpShareGroup, []action{{30, (*episode).produce}, {20, (*episode).transact}, {2, (*episode).deleteRecords},
		{80, (*episode).stepShareConsumer}, {8, (*episode).shareOffsets}}},
	{"admin", nil, slices.Concat(topicActions, topicActions, []action{{14, (*episode).alterConfigs}, {10, (*episode).describeConfigs},
		{8, (*episode).metadata}, {8, (*episode).quotas}, {3, (*episode).moveLeaders}})},
	{"acl", nil, slices.Concat(topicActions, logActions, offsetActions, []action{{25, (*episode).acls}, {15, (*episode).metadata},
		{5, (*episode).describeConfigs}, {15, (*episode).stepConsumer}, {2, (*episode).configureLog}, {25, (*episode).transact},
		{8, (*episode).describeTxns}})},
}

// regressions has the seeds that have found a bug, by profile.
var regressions = map[string][]uint64{"admin": {4}, "acl": {146}, "share": {1956324525, 4208143841}, "txn": {291813040}}

// Both brokers respond alike to random sequences of requests, in random versions.
// WEIR_DIFF_EPISODES sets the number of seeds per profile.
func TestRandomRequests(t *testing.T) {
	seeds := testseed.Range(t, episodeCount(t))
	all := slices.Concat(settings, randomSettings)
	kafka := compat.SharedKafka(t, peerVersion, append(slices.Clone(all), briefJVM)...)
	t.Cleanup(func() { kafka.Kill(t) })
	addrs := [2]string{kafka.Addr, compat.Start(t, all...).Addr}
	startCoordinators(newEpisode(t, addrs, "start", 0))
	for _, p := range profiles {
		// An episode's names contain its seed, so no seed may run twice.
		chosen := slices.AppendSeq(slices.Clone(regressions[p.name]), seeds)
		slices.Sort(chosen)
		for _, seed := range slices.Compact(chosen) {
			t.Run(fmt.Sprint(p.name, "/", seed), func(t *testing.T) {
				t.Parallel()
				newEpisode(t, addrs, p.name, seed).run(p)
			})
		}
	}
}

func episodeCount(t *testing.T) int {
	text := os.Getenv("WEIR_DIFF_EPISODES")
	if text == "" {
		return defaultEpisodes
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 {
		t.Fatalf("WEIR_DIFF_EPISODES=%q must be a positive integer", text)
	}
	return n
}

// startCoordinators waits until all coordinators have loaded. It also uses up producer id 0, which
// a batch cannot express.
func startCoordinators(e *episode) {
	for _, b := range e.brokers {
		b.coordinate("g")
		b.txnReady("x")
	}
	await(e, 6, fields{"CoordinatorType": 2, "CoordinatorKeys": []string{"g:AAAAAAAAAAAAAAAAAAAAAg:0"}},
		func(r *kmsg.FindCoordinatorResponse) bool { return r.Coordinators[0].ErrorCode == 0 })
	await(e, 4, fields{}, func(r *kmsg.InitProducerIDResponse) bool { return r.ErrorCode == 0 })
}
