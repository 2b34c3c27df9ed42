package compose

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	partitions      = 6
	replicatedTopic = "replicated" // on all brokers, whereas checkedTopic has one replica
	postedTopic     = "posted"     // for the REST proxy
)

// history is a project, and the records that its cluster must have.
type history struct {
	*project
	layout
	services map[int32]string // by node id
	replicas map[partition][]string
	records  map[partition][]string
	rounds   int // of check
}

type partition struct {
	topic string
	id    int32
}

// newHistory has the named volumes of the layout's file, and one for each node that lacks one. The test becomes parallel,
// because it mostly waits.
func newHistory(t *testing.T, l layout) *history {
	t.Helper()
	t.Parallel()
	h := &history{project: newProject(t, l.file, l.omitted...), layout: l}
	for _, name := range h.nodes() {
		if len(h.Services[name].Volumes) == 0 {
			h.mount(name, types.ServiceVolumeConfig{Type: types.VolumeTypeVolume, Source: name, Target: "/var/lib/kafka/data"})
		}
	}
	if l.edit != nil {
		l.edit(h.project)
	}
	return h
}

func (l layout) nodes() []string { return slices.Concat(l.controllers, l.brokers) }

// inside returns a broker's address for other containers.
func (l layout) inside(broker string) string { return fmt.Sprint(broker, ":", l.port) }

func (h *history) client(more ...kgo.Opt) *kgo.Client {
	h.t.Helper()
	c, err := kgo.NewClient(append(more, kgo.SeedBrokers(h.seed), kgo.Dialer(h.dial), kgo.MetadataMinAge(100*time.Millisecond))...)
	h.must(err)
	return c
}

// awaitMetadata uses a new client for each attempt, so that none remembers another cluster.
func (h *history) awaitMetadata(check func(kadm.Metadata) error) {
	h.t.Helper()
	h.await(func() error {
		c := h.client()
		defer c.Close()
		ctx, cancel := context.WithTimeout(h.t.Context(), 10*time.Second)
		defer cancel()
		m, err := kadm.NewClient(c).Metadata(ctx)
		if err != nil {
			return err
		}
		return check(m)
	})
}

// awaitCluster waits until the seed is in a cluster with a controller and a number of brokers. The topic tells the old
// cluster from a new one.
func (h *history) awaitCluster(brokers int, hasTopic bool) {
	h.t.Helper()
	h.awaitMetadata(func(m kadm.Metadata) error {
		if len(m.Brokers) != brokers || m.Controller < 0 || m.Topics.Has(checkedTopic) != hasTopic {
			return fmt.Errorf("got brokers %v, controller %d and topics %v; want %d brokers, and topic %s: %t", m.Brokers.NodeIDs(),
				m.Controller, m.Topics.Names(), brokers, checkedTopic, hasTopic)
		}
		return nil
	})
}

func (h *history) createTopic(name string, partitions int32, replicas int) {
	h.t.Helper()
	c := h.client()
	defer c.Close()
	_, err := kadm.NewClient(c).CreateTopic(h.t.Context(), partitions, int16(replicas), map[string]*string{"min.insync.replicas": new("1")}, name)
	h.must(err)
}

// fill waits for a new cluster, and writes the first records.
func (h *history) fill() {
	h.t.Helper()
	h.awaitCluster(len(h.brokers), false)
	h.createTopic(checkedTopic, partitions, 1)
	h.createTopic(replicatedTopic, partitions, len(h.brokers))
	h.services, h.replicas, h.records = map[int32]string{}, map[partition][]string{}, map[partition][]string{}
	for _, name := range h.controllers {
		h.services[h.number(*h.Services[name].Environment["KAFKA_NODE_ID"])] = name
	}
	h.awaitMetadata(func(m kadm.Metadata) error {
		for _, b := range m.Brokers {
			h.services[b.NodeID] = h.ports[fmt.Sprint("localhost:", b.Port)][0]
		}
		for _, topic := range []string{checkedTopic, replicatedTopic} {
			if len(m.Topics[topic].Partitions) != partitions {
				return fmt.Errorf("topic %s has the partitions %v", topic, m.Topics[topic].Partitions.Numbers())
			}
			for id, p := range m.Topics[topic].Partitions {
				var names []string
				for _, broker := range p.Replicas {
					names = append(names, h.services[broker])
				}
				h.replicas[partition{topic, id}] = names
			}
		}
		return nil
	})
	h.check()
}

func (h *history) number(text string) int32 {
	h.t.Helper()
	n, err := strconv.ParseInt(text, 10, 32)
	h.must(err)
	return int32(n)
}

// forget expects the loss of the partitions that only these services have, and returns how many of checkedTopic's those are.
func (h *history) forget(services ...string) (lost int) {
	for p, replicas := range h.replicas {
		if !slices.ContainsFunc(replicas, func(name string) bool { return !slices.Contains(services, name) }) {
			delete(h.records, p)
			if p.topic == checkedTopic {
				lost++
			}
		}
	}
	return lost
}

// check writes to every partition. A new group must then read exactly the expected records, and commit. When it returns,
// all replicas are in sync.
func (h *history) check() {
	h.t.Helper()
	h.awaitCluster(len(h.brokers), true)
	h.rounds++
	value := fmt.Sprint("round-", h.rounds)
	ctx, cancel := context.WithTimeout(h.t.Context(), stepTimeout)
	defer cancel()
	c := h.client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics(checkedTopic, replicatedTopic), kgo.ConsumerGroup(value),
		kgo.FetchMaxWait(100*time.Millisecond))
	defer c.Close()
	for p := range h.replicas {
		if err := c.ProduceSync(ctx, &kgo.Record{Topic: p.topic, Partition: p.id, Value: []byte(value)}).FirstErr(); err != nil {
			h.t.Fatalf("cannot write %s to %v: %v", value, p, err)
		}
		h.records[p] = append(h.records[p], value)
	}
	got := map[partition][]string{}
	for ended := 0; ended < len(h.replicas) && ctx.Err() == nil; {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			p := partition{r.Topic, r.Partition}
			if got[p] = append(got[p], string(r.Value)); string(r.Value) == value {
				ended++
			}
		})
	}
	if !maps.EqualFunc(got, h.records, slices.Equal) {
		h.t.Fatalf("group %s has read\n%v, want\n%v", value, got, h.records)
	}
	h.must(c.CommitUncommittedOffsets(ctx))
	h.status("")
}

// status waits until all replicas are in sync, and the status matches a pattern. It returns the submatches.
func (h *history) status(pattern string) []string {
	h.t.Helper()
	return h.awaitOutput(pattern, "exec", "-T", h.brokers[0], "weir", "cluster", "status", "--wait", "0", "-b", h.inside(h.brokers[0]))
}

// majority returns the services of the smallest majority of the voters, once all of them are voters.
func (h *history) majority() (services []string) {
	h.t.Helper()
	const voter = `\n *(\d+) [^\n]* (?:voter|leader)\b`
	for _, id := range h.status(`(?s)` + strings.Repeat(voter+`.*`, h.voters))[1:] {
		services = append(services, h.services[h.number(id)])
	}
	slices.Sort(services)
	return services[:h.voters/2+1]
}

// awaitOutput repeats a command of Compose until it succeeds and its output matches a pattern. It returns the last submatches.
func (p *project) awaitOutput(pattern string, args ...string) (match []string) {
	p.t.Helper()
	p.await(func() error {
		out, err := p.try(args...)
		all := regexp.MustCompile(pattern).FindAllStringSubmatch(out, -1)
		if err != nil || all == nil {
			return errors.Join(err, fmt.Errorf("compose %s does not print %s:\n%s", strings.Join(args, " "), pattern, out))
		}
		match = all[len(all)-1]
		return nil
	})
	return match
}

func (p *project) awaitLog(pattern string, services ...string) []string {
	p.t.Helper()
	return p.awaitOutput(pattern, append([]string{"logs", "--no-color", "--no-log-prefix"}, services...)...)
}

// giveUp matches the ids and the variable of a remedy.
const giveUp = `lost\.data\.directories=(\S+) \((\w+)\)`

// awaitQuorumRemedy waits until nodes report that only the directories of some services keep them from having a quorum. The
// function that it returns follows their remedy.
func (h *history) awaitQuorumRemedy(emptied ...string) (follow func()) {
	h.t.Helper()
	missing := strings.Repeat(`directory /\S+ of node \d+[,:] `, len(emptied))
	m := h.awaitLog(`Nothing was changed\. It waits for `+missing+`.*\nIn Docker Compose.*\n\* .*mount the volumes again.*\n`+
		`\* .* set `+giveUp+` on node (\d+), and run docker compose up -d`, emptied...)
	h.wantWaiting()
	return func() {
		h.t.Helper()
		h.setVariable(m[2], m[1], h.services[h.number(m[3])])
		h.up()
	}
}

// awaitPartitionRemedy is awaitQuorumRemedy for the partitions of a broker that is no majority.
func (h *history) awaitPartitionRemedy(broker string) (follow func()) {
	h.t.Helper()
	id := *h.Services[broker].Environment["KAFKA_NODE_ID"]
	m := h.awaitLog(`put the old volume or disk back.* restart broker `+id+` with `+giveUp, h.nodes()...)
	h.wantWaiting()
	return func() {
		h.t.Helper()
		h.setVariable(m[2], m[1], broker)
		h.up()
	}
}

// wantWaiting checks that no node has exited, and that no broker reports the topic as absent.
func (h *history) wantWaiting() {
	h.t.Helper()
	running := strings.Fields(h.compose("ps", "--services", "--status", "running"))
	for _, name := range h.nodes() {
		if !slices.Contains(running, name) {
			h.t.Fatalf("%s has exited", name)
		}
	}
	for address, port := range h.ports {
		if !strings.HasSuffix(address, "9092") { // not a broker's listener
			continue
		}
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(h.dial))
		h.must(err)
		defer c.Close()
		var resp *kmsg.MetadataResponse
		h.await(func() (err error) {
			q := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(checkedTopic)}}}
			resp, err = q.RequestWith(h.t.Context(), c.SeedBrokers()[0])
			return err
		})
		if len(resp.Topics) != 1 || resp.Topics[0].ErrorCode != 0 && resp.Topics[0].ErrorCode != kerr.LeaderNotAvailable.Code {
			h.t.Errorf("while it waits, %s responds with the topics %+v", port[0], resp.Topics)
		}
	}
}

// reports is what the doctor and the metrics have to say about lost data.
type reports struct {
	lost       int // partitions of checkedTopic; internal topics may lose more
	recoveries int
	setAside   []string // services
	// emptied are services that may have set a new cluster aside, depending on whether another node reached them first.
	emptied []string
}

// wantReports checks the doctor on one broker, and the metrics of all nodes.
func (h *history) wantReports(want reports) {
	h.t.Helper()
	h.await(func() error {
		out, err := h.try("exec", "-T", h.brokers[0], "weir", "doctor", h.inside(h.brokers[0]))
		if err != nil {
			return fmt.Errorf("%w\n%s", err, out)
		}
		out = strings.Join(strings.Fields(out), " ") // it wraps lines
		says := func(pattern string, isWanted bool) {
			if regexp.MustCompile(pattern).MatchString(out) != isWanted {
				err = fmt.Errorf("want the doctor's report to match %s: %t\n%s", pattern, isWanted, out)
			}
		}
		says(`restarted empty|shorter replica`, want.lost > 0)
		says(fmt.Sprintf(`restarted empty[^.]* %d of %s\b`, want.lost, checkedTopic), want.lost > 0)
		says(`recovered automatically`, want.recoveries > 0)
		says(fmt.Sprintf(`Automatic recoveries so far: %d\.`, want.recoveries), want.recoveries > 0)
		lost := 0
		for _, list := range regexp.MustCompile(`(?:restarted empty|shorter replica), most recently [^.]*`).FindAllString(out, -1) {
			for _, m := range regexp.MustCompile(`(\d+) of `).FindAllStringSubmatch(list, -1) {
				lost += int(h.number(m[1]))
			}
		}
		for id, name := range h.services {
			got, failure := h.metrics(name)
			if failure != nil {
				return failure
			}
			bytes := got["weir_set_aside_bytes"]
			hasAside := slices.Contains(want.setAside, name) || slices.Contains(want.emptied, name) && bytes != "0"
			says(fmt.Sprintf(`Node %d has %s bytes of set-aside`, id, bytes), hasAside)
			if got["weir_cluster_partitions_lost"] != fmt.Sprint(lost) || bytes == "" || (bytes != "0") != hasAside ||
				got["weir_cluster_automatic_recoveries_total"] != fmt.Sprint(want.recoveries) {
				return fmt.Errorf("%s has the metrics %v; want %d lost partitions in all, and %+v", name, got, lost, want)
			}
		}
		return err
	})
}

var lostDataMetric = regexp.MustCompile(`(?m)^(weir_(?:cluster_partitions_lost|cluster_automatic_recoveries_total|set_aside_bytes)) (\S+)$`)

// metrics returns a node's metrics of lost data, as decimal integers.
func (p *project) metrics(service string) (map[string]string, error) {
	page, err := p.try("exec", "-T", service, "wget", "-qO-", "http://127.0.0.1:8092/metrics")
	values := map[string]string{}
	for _, m := range lostDataMetric.FindAllStringSubmatch(page, -1) {
		value, err := strconv.ParseFloat(m[2], 64)
		p.must(err)
		values[m[1]] = fmt.Sprint(int64(value))
	}
	return values, err
}

// useServices checks that the brokers' schema registries have only the earlier subjects, and that they and the REST proxy work.
// Each call adds a subject and a record.
func (h *history) useServices(subject string, earlier ...string) {
	h.t.Helper()
	registries := []string{"http://localhost:8081/subjects", "http://localhost:18081/subjects"}
	wantSubjects := func(subjects ...string) {
		h.t.Helper()
		list := strings.ReplaceAll(fmt.Sprintf("%q", slices.Sorted(slices.Values(subjects))), " ", ",")
		for _, url := range registries {
			h.wantResponse(url, "", "", "^"+regexp.QuoteMeta(list))
		}
	}
	subjects := slices.Clone(earlier)
	if len(earlier) > 0 {
		subjects = append(subjects, postedTopic+"-value")
	}
	wantSubjects(subjects...)
	h.wantResponse(registries[0]+"/"+subject+"/versions", "application/json",
		`{"schema":"{\"type\":\"fixed\",\"size\":1,\"name\":\"`+subject+`\"}"}`, `"id":\d`)
	wantSubjects(append(subjects, subject)...)
	// The schema is always the same, so a proxy with a stale cache would not register it.
	h.wantResponse("http://localhost:8082/topics/"+postedTopic, "application/vnd.kafka.avro.v2+json",
		`{"value_schema":"\"int\"","records":[{"partition":0,"value":1}]}`, fmt.Sprintf(`"offset":%d\b`, len(earlier)))
	wantSubjects(slices.Concat(earlier, []string{subject, postedTopic + "-value"})...)
}

// wantResponse repeats a request, which is a POST if it has a body, until it succeeds. Then the response
// must match a pattern, immediately for a POST.
func (p *project) wantResponse(url, contentType, body, pattern string) {
	p.t.Helper()
	client := &http.Client{Transport: &http.Transport{DialContext: p.dial, DisableKeepAlives: true}, Timeout: stepTimeout}
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	p.await(func() error {
		q, err := http.NewRequestWithContext(p.t.Context(), method, url, strings.NewReader(body))
		p.must(err)
		q.Header.Set("Content-Type", contentType)
		resp, err := client.Do(q)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		if err == nil && (resp.StatusCode != http.StatusOK || !regexp.MustCompile(pattern).Match(text)) {
			err = fmt.Errorf("%s %s: got %s %s, want %s", method, url, resp.Status, text, pattern)
		}
		if method == http.MethodPost && resp.StatusCode == http.StatusOK {
			p.must(err)
		}
		return err
	})
}
