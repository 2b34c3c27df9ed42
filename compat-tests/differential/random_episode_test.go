package differential

import (
	"fmt"
	"hash/crc32"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Indexes of the two brokers.
const (
	atKafka = iota
	atOurs
)

// episode is a random sequence of requests with its own topics, groups and producers. Its
// invariants are:
//
//  1. A request depends only on the seed and on earlier responses, not on ids or timing.
//  2. Both brokers have the same state before each step. An action waits for the background work
//     that it causes, and avoids the documented differences after which the states would differ.
//  3. The episode ends at the first difference that knownForRandom does not allow.
type episode struct {
	*rand.Rand
	t       *testing.T
	prefix  string // of all names
	repeat  string // command that runs only this episode
	brokers [2]*session
	served  []kmsg.ApiVersionsResponseApiKey // by Kafka
	trace   []string

	toOurs, toKafka idMap

	// What the clients know, with Kafka's ids.
	topics         [3]*topicState
	transactional  [2]producerState
	idempotent     [2]producerState
	fetchSessions  [2]fetchSession
	classic        classicGroup
	consumers      [3]consumerState
	shareConsumers [2]shareConsumer
	inFlight       map[int64]bool // offsets that were delivered and are not done; true if released
}

func newEpisode(t *testing.T, addrs [2]string, profile string, seed uint64) *episode {
	e := &episode{
		Rand:   rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(profile))))),
		t:      t,
		prefix: fmt.Sprintf("%s-%d-", profile, seed),
		repeat: fmt.Sprintf("WEIR_SEED=%d WEIR_DIFF_EPISODES=1 go test -C compat-tests ./differential -run TestRandomRequests/%s", seed, profile),
		toOurs: idMap{}, toKafka: idMap{},
	}
	for i, name := range []string{"Kafka", "the broker"} {
		e.brokers[i] = &session{t: t, name: name, addr: addrs[i], prefix: e.prefix}
		t.Cleanup(e.brokers[i].close)
	}
	e.served = e.brokers[atKafka].quiet(2, kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys
	return e
}

func (e *episode) run(p profile) {
	defer func() {
		if e.t.Failed() {
			e.t.Logf("the requests, with Kafka's responses:\n%s\nto repeat: %s", strings.Join(e.trace, "\n"), e.repeat)
		}
	}()
	e.setUpTopics()
	e.setUpProducers()
	e.setUpClassicGroup()
	if p.setUp != nil {
		p.setUp(e)
	}
	var weighted []action
	for _, a := range p.actions {
		weighted = append(weighted, slices.Repeat([]action{a}, a.weight)...)
	}
	for range episodeSteps {
		pick(e, weighted...).run(e)
		e.collectJoins()
	}
}

func pick[T any](e *episode, from ...T) T { return from[e.IntN(len(from))] }

func (e *episode) oneIn(n int) bool { return e.IntN(n) == 0 }

// mostly returns usual, or rarely one of the others.
func mostly[T any](e *episode, usual T, others ...T) T {
	if e.oneIn(15) {
		return pick(e, others...)
	}
	return usual
}

// newest is an upper bound that admits all versions.
const newest = math.MaxInt16

// version picks a version between lowest and highest that Kafka serves.
func (e *episode) version(key kmsg.Key, lowest, highest int16) int16 {
	for _, a := range e.served {
		if a.ApiKey == key.Int16() {
			lowest, highest = max(lowest, a.MinVersion), min(highest, a.MaxVersion, key.Request().MaxVersion())
		}
	}
	return lowest + int16(e.IntN(int(highest-lowest)+1))
}

// exchange is a request and the responses of both brokers.
type exchange struct {
	key       kmsg.Key
	version   int16
	request   fields
	responses [2]kmsg.Response
}

// requestFor returns the request of x with the ids of a broker.
func (e *episode) requestFor(broker int, x *exchange) kmsg.Request {
	if broker == atOurs {
		return x.request.build(x.key, e.toOurs)
	}
	return x.request.build(x.key, nil)
}

// verifying serializes the requests for which Kafka verifies a transaction. It verifies concurrent
// ones together, and the version of the first then decides the error codes of all.
var verifying sync.Mutex

// call sends the request of x to one broker, and stores the response.
func (e *episode) call(broker int, x *exchange) {
	if broker == atKafka && (x.request["TransactionID"] != nil || x.key == kmsg.TxnOffsetCommit) {
		verifying.Lock()
		defer verifying.Unlock()
	}
	b := e.brokers[broker]
	b.until(func() bool {
		r, err := b.send(x.version, e.requestFor(broker, x))
		if err != nil {
			e.t.Fatalf("%s: %s: %v", b.name, x, err)
		}
		x.responses[broker] = r
		return !loading(r)
	})
}

func (x *exchange) String() string {
	return fmt.Sprintf("%s v%d %s", x.key.Name(), x.version, x.request)
}

// send is like sendAs, in a random version.
func (e *episode) send(key kmsg.Key, request fields) kmsg.Response {
	return e.sendAs(key, e.version(key, 0, newest), request)
}

// mayLag matches the read-only requests that a coordinator serves. Kafka's coordinators show
// committed state only, so their responses can lag behind changes that they make in the background.
var mayLag = regexp.MustCompile(`^(OffsetFetch|ListGroups|DescribeGroups|ConsumerGroupDescribe|DescribeShareGroupOffsets)$`)

// sendAs sends a request to both brokers, checks the responses, and returns Kafka's.
func (e *episode) sendAs(key kmsg.Key, version int16, request fields) kmsg.Response {
	x := &exchange{key: key, version: version, request: request}
	poll(func() bool {
		e.call(atKafka, x)
		e.call(atOurs, x)
		return !mayLag.MatchString(key.Name()) || len(e.compare(x).unexplained()) == 0
	})
	e.check(x)
	return x.responses[atKafka]
}

// check adds an exchange to the trace, and ends the episode if the responses differ.
func (e *episode) check(x *exchange) {
	c := e.compare(x)
	e.note("%s => %s", x, c.kafka.brief())
	found := c.unexplained()
	if len(found) == 0 {
		return
	}
	var lines []string
	for _, d := range found[:min(len(found), shownDifferences)] {
		lines = append(lines, fmt.Sprintf("%s: Kafka %s, ours %s", d.path, short(d.kafka), short(d.ours)))
	}
	e.t.Fatalf("%d differences in the response to %s\n%s\nKafka: %s\nours:  %s", len(found), x, strings.Join(lines, "\n"), c.kafka.brief(), c.ours.brief())
}

// note adds a line to the trace.
func (e *episode) note(format string, args ...any) {
	const maxLine = 1000
	line := strings.ReplaceAll(fmt.Sprintf(format, args...), e.prefix, "~")
	if len(line) > maxLine {
		line = line[:maxLine] + "..."
	}
	e.trace = append(e.trace, line)
}

// await repeats the request that belongs to R until each broker's response satisfies done. It does
// not compare the responses.
func await[R kmsg.Response](e *episode, version int16, request fields, done func(R) bool) {
	var kind R
	x := &exchange{key: kmsg.Key(kind.Key()), version: version, request: request}
	for i, b := range e.brokers {
		if !poll(func() bool { e.call(i, x); return done(x.responses[i].(R)) }) {
			e.t.Fatalf("%s: the response to %s remains %+v", b.name, x, x.responses[i])
		}
	}
}

// change sends a request to the controller, and waits until both brokers have applied it.
func (e *episode) change(key kmsg.Key, request fields) kmsg.Response {
	response := e.send(key, request)
	for _, b := range e.brokers {
		b.awaitMetadata()
	}
	return response
}

// baseMs is later than all timestamps that producers set, and earlier than those that brokers set.
var baseMs = time.Now().Add(-time.Minute).UnixMilli()
