package file

import (
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	kgosasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
	"weir/internal/testkit/testport"
	"weir/internal/testkit/testseed"
	"weir/internal/testkit/testwait"
	"weir/proxy"
	"weir/security"
	"weir/security/connect"
	"weir/security/securitytest"
)

// No client receives a record or a field that the current rules hide from it, whichever session it
// has opened under earlier rules. Outside of sessions, it receives exactly what the rules show.
func TestRulesAgainstModel(t *testing.T) {
	t.Parallel()
	reloads := testenv.Rounds(50, 150)
	seed := testseed.Get(t)
	r := rand.New(rand.NewPCG(seed, 0))
	w := newWorld(t)
	received := map[string]int{}
	for range reloads {
		rules, text := generateRules(r, w.keyFile)
		w.reload(text)
		w.produce()
		for _, c := range w.clients {
			check := func(way string, batches []byte) {
				t.Helper()
				for topic, fields := range fieldsIn(t, batches) {
					received[way]++
					want, ok := rules.visible(c.person, topic)
					if !ok || !slices.Equal(fields, want) {
						t.Fatalf("%s: %+v receives %v of %s, want %v (%v)\n%s", way, c.person, fields, topic, want, ok, text)
					}
				}
			}
			topic := pick(r, modelTopics...)
			var alone fetchSession
			batches := c.fetch(w, &alone, rules.prefix, []string{topic}, -1)
			check("no session", batches)
			if _, ok := rules.visible(c.person, topic); ok && len(fieldsIn(t, batches)) == 0 {
				t.Fatalf("%+v receives no records of %s\n%s", c.person, topic, text)
			}
			// A client can also use the session of another one.
			for _, s := range []*fetchSession{&c.session, &pick(r, w.clients...).session} {
				if s.id != 0 {
					check("fetch session", c.fetch(w, s, rules.prefix, nil, s.epoch))
				}
			}
			topics := []string{pick(r, modelTopics...), pick(r, modelTopics...)}
			check("new fetch session", c.fetch(w, &c.session, rules.prefix, slices.Compact(topics), 0))
			if c.session.id != 0 {
				check("fetch session", c.fetch(w, &c.session, rules.prefix, nil, c.session.epoch))
			}
			if c.shareEpoch > 0 {
				check("share session", c.shareFetch(w, nil))
			}
			if c.shareEpoch == 0 || r.IntN(3) == 0 {
				c.shareEpoch = 0
				check("new share session", c.shareFetch(w, topics))
			}
		}
	}
	if t.Log(received); len(received) != 5 {
		t.Error("some kinds of requests have never delivered records")
	}
}

var recordPattern = regexp.MustCompile(`\{"topic":"[^}]*\}`)

// fieldsIn returns the fields that the uncompressed records of each topic have.
func fieldsIn(t *testing.T, batches []byte) map[string][]string {
	all := map[string][]string{}
	for _, text := range recordPattern.FindAll(batches, -1) {
		var value map[string]string
		if err := json.Unmarshal(text, &value); err != nil {
			t.Fatal(err)
		}
		fields := all[value["topic"]]
		all[value["topic"]] = slices.DeleteFunc(slices.Clone(modelFields), func(field string) bool {
			return value[field] == "" && !slices.Contains(fields, field)
		})
	}
	return all
}

// world is a broker behind a proxy with three kinds of authentication.
type world struct {
	t                 *testing.T
	template, keyFile string
	file              *File
	proxy             *proxy.Proxy
	writer            *kgo.Client // its cluster only encrypts
	ids               map[string][16]byte
	written           int64 // records of each topic
	clients           []*modelClient
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWorld(t *testing.T) *world {
	const own, module = "listener.name.sasl_plaintext.", "org.apache.kafka.common.security."
	secured := testport.FreeAddress(t)
	b := brokertest.Start(t, brokertest.Set("listeners", "PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://"+secured),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,OAUTHBEARER"),
		brokertest.Set("delegation.token.secret.key", "hush"), brokertest.Set("group.share.assignment.interval.ms", "0"),
		brokertest.Set(own+"plain.sasl.jaas.config", module+`plain.PlainLoginModule required user_ann="secret";`),
		brokertest.Set(own+"scram-sha-256.sasl.jaas.config", module+"scram.ScramLoginModule required;"),
		brokertest.Set(own+"oauthbearer.sasl.jaas.config", module+"oauthbearer.OAuthBearerLoginModule required;"))
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	cert, key := ca.Issue(t, "server", "proxy.test")
	w := &world{t: t, ids: map[string][16]byte{}, keyFile: write(t, "k "+base64.StdEncoding.EncodeToString(make([]byte, 32)))}
	common := "listen: '127.0.0.1:0', groups: " + modelGroups + ", filters: FILTERS"
	w.template = fmt.Sprintf(`clusters:
- {name: writer, upstream: ['%[1]s'], listen: '127.0.0.1:0', mode: single,
   filters: [{encrypt: {topics: [sealed], readers: ['*'], key-file: '%[3]s'}}]}
- {name: passing, upstream: ['%[2]s'], base-port: -1, groups-claim: groups, %[4]s,
   tokens-sasl: {mechanism: PLAIN, user: ann, password: secret}}
- {name: own, upstream: ['%[1]s'], base-port: -1, %[4]s, sasl: {mechanisms: [PLAIN], users: [{name: bob, password: secret}]}}
- {name: tls, upstream: ['%[1]s'], mode: single, %[4]s, tls: {cert: '%[5]s', key: '%[6]s', ca: '%[7]s', client-auth: requested}}
`, b.Addr(), secured, w.keyFile, common, cert, key, ca.File)
	w.file = must(Read(write(t, strings.ReplaceAll(w.template, "FILTERS", "[]"))))
	w.proxy = must(proxy.Start(proxy.Config{Clusters: w.file.Clusters}))
	t.Cleanup(func() { w.proxy.Close() })
	w.writer = must(kgo.NewClient(kgo.SeedBrokers(w.proxy.Addr()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond)))
	t.Cleanup(w.writer.Close)
	for name, created := range must(kadm.NewClient(w.writer).CreateTopics(t.Context(), 1, 1, nil, modelTopics...)) {
		w.ids[name] = created.ID
	}
	w.connectClients(ca)
	return w
}

func (w *world) connectClients(ca *securitytest.CA) {
	bearer := func(name, claims string) kgosasl.Mechanism {
		encode := base64.RawURLEncoding.EncodeToString
		payload := fmt.Appendf(nil, `{"sub":%q,"exp":%d%s}`, name, time.Now().Add(time.Hour).Unix(), claims)
		return oauth.Auth{Token: encode([]byte(`{"alg":"none"}`)) + "." + encode(payload) + "."}.AsMechanism()
	}
	contractor := bearer("dave", `,"groups":["contractors"]`)
	dave := w.connect(person{"dave", []string{"contractors"}, true}, w.dial("passing"), contractor)
	create := kmsg.NewPtrCreateDelegationTokenRequest()
	// The user of tokens-sasl may describe the tokens that it can renew.
	create.Renewers = []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "ann"}}
	token := must(dave.send(create)).(*kmsg.CreateDelegationTokenResponse)
	w.connect(person{name: "dave"}, w.dial("passing"), scram.Auth{
		User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true,
	}.AsSha256Mechanism())
	w.connect(person{name: "dave"}, w.dial("passing"), bearer("dave", ""))
	w.connect(person{name: "erin"}, w.dial("passing"), bearer("erin", `,"groups":[],"_claim_names":{"groups":"src1"}`))
	w.connect(person{name: "carl", hasGroups: true}, w.dial("passing"), bearer("carl", `,"groups":[]`))
	w.connect(person{name: "ann"}, w.dial("passing"), plain.Auth{User: "ann", Pass: "secret"}.AsMechanism())
	w.connect(person{name: "bob", hasGroups: true}, w.dial("own"), plain.Auth{User: "bob", Pass: "secret"}.AsMechanism())
	files := security.TLSFiles{CA: ca.File}
	w.connect(person{}, tls.Client(w.dial("tls"), must(security.LoadTLS(files)).Client("proxy.test")), nil)
	files.Cert, files.Key = ca.Issue(w.t, "app")
	w.connect(person{name: "CN=app"}, tls.Client(w.dial("tls"), must(security.LoadTLS(files)).Client("proxy.test")), nil)
}

func (w *world) dial(cluster string) net.Conn {
	nc := must(net.Dial("tcp", regexp.MustCompile(`proxy ` + cluster + ` on (\S+)`).FindStringSubmatch(w.proxy.Ready())[1]))
	w.t.Cleanup(func() { nc.Close() })
	return nc
}

// connect adds a client. It authenticates, and joins a share group of its own with all topics.
func (w *world) connect(p person, nc net.Conn, m kgosasl.Mechanism) *modelClient {
	c := &modelClient{person: p, send: connect.Requests(nc, "test"), group: fmt.Sprint("g", len(w.clients))}
	c.version = []int16{12, 16}[len(w.clients)%2] // with names or with ids
	w.clients = append(w.clients, c)
	if m != nil {
		must(c.send(&kmsg.SASLHandshakeRequest{Version: 1, Mechanism: m.Name()}))
		session, message, err := m.Authenticate(w.t.Context(), "")
		for done := false; !done && err == nil; {
			resp := must(c.send(&kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: message}))
			done, message, err = session.Challenge(resp.(*kmsg.SASLAuthenticateResponse).SASLAuthBytes)
		}
		if err != nil {
			w.t.Fatalf("%+v: %v", p, err)
		}
	}
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: c.group, MemberID: memberID, SubscribedTopicNames: modelTopics}
	testwait.Condition(w.t, "the share group has all topics", func() bool {
		resp := must(join.RequestWith(w.t.Context(), w.writer))
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) == len(modelTopics)
	})
	return c
}

func (w *world) reload(filters string) {
	if err := os.WriteFile(w.file.names[0], []byte(strings.ReplaceAll(w.template, "FILTERS", filters)), 0o600); err != nil {
		w.t.Fatal(err)
	}
	w.file = must(w.file.ReadAgain())
	if err := w.proxy.Reload(w.file.Clusters); err != nil {
		w.t.Fatal(err)
	}
}

// produce writes a record to each topic.
func (w *world) produce() {
	var all []*kgo.Record
	for _, topic := range modelTopics {
		all = append(all, &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, `{"topic":%q,"phone":"1","email":"2"}`, topic)})
	}
	if err := w.writer.ProduceSync(w.t.Context(), all...).FirstErr(); err != nil {
		w.t.Fatal(err)
	}
	w.written++
}

const memberID = "AAAAAAAAAAAAAAAAAAAAAQ"

// modelClient has one connection, which outlives all reloads.
type modelClient struct {
	person
	send       connect.Send
	version    int16 // of Fetch
	session    fetchSession
	group      string
	shareEpoch int32
	acks       []kmsg.ShareFetchRequestTopic // for the next request
}

type fetchSession struct{ id, epoch int32 }

// fetch returns the batches of a Fetch that names some topics of the cluster. It keeps a session
// that the proxy rejects, as a client could that wants the records anyway.
func (c *modelClient) fetch(w *world, s *fetchSession, prefix string, topics []string, epoch int32) (batches []byte) {
	q := kmsg.NewPtrFetchRequest()
	q.Version, q.MaxBytes, q.SessionEpoch = c.version, 1<<20, epoch
	if epoch > 0 {
		q.SessionID = s.id
	}
	for _, topic := range topics {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = w.written-1, 1<<20
		q.Topics = append(q.Topics, kmsg.FetchRequestTopic{
			Topic: strings.TrimPrefix(topic, prefix), TopicID: w.ids[topic], Partitions: []kmsg.FetchRequestTopicPartition{p},
		})
	}
	resp := must(c.send(q)).(*kmsg.FetchResponse)
	if resp.SessionID != 0 {
		*s = fetchSession{resp.SessionID, epoch + 1}
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			batches = append(batches, p.RecordBatches...)
		}
	}
	return batches
}

// shareFetch returns the batches of a ShareFetch that names some topics. Every other request
// acknowledges records, so that the others name no topic.
func (c *modelClient) shareFetch(w *world, topics []string) (batches []byte) {
	q := kmsg.NewPtrShareFetchRequest()
	q.Version, q.GroupID, q.MemberID, q.ShareSessionEpoch = 1, &c.group, kmsg.StringPtr(memberID), c.shareEpoch
	q.MaxBytes, q.MaxRecords, q.BatchSize = 1<<20, 500, 500
	if c.shareEpoch > 0 && w.written%2 == 0 {
		q.Topics = c.acks
	}
	for _, topic := range slices.Compact(topics) {
		q.Topics = append(q.Topics, kmsg.ShareFetchRequestTopic{
			TopicID: w.ids[topic], Partitions: []kmsg.ShareFetchRequestTopicPartition{{}},
		})
	}
	resp := must(c.send(q)).(*kmsg.ShareFetchResponse)
	c.acks = nil
	if c.shareEpoch++; resp.ErrorCode != 0 {
		c.shareEpoch = 0
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			batches = append(batches, p.Records...)
			var acked kmsg.ShareFetchRequestTopicPartition
			for _, a := range p.AcquiredRecords {
				acked.AcknowledgementBatches = append(acked.AcknowledgementBatches,
					kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{
						FirstOffset: a.FirstOffset, LastOffset: a.LastOffset, AcknowledgeTypes: []int8{1},
					})
			}
			if acked.AcknowledgementBatches != nil {
				c.acks = append(c.acks, kmsg.ShareFetchRequestTopic{
					TopicID: topic.TopicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{acked},
				})
			}
		}
	}
	return batches
}
