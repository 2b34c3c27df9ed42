package differential

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	compat "weir/compat-tests"
)

// The ACLs of TestUsers apply to prefixes. A topic, group or transactional id belongs to the class
// that its name begins with: s.topic("read/a") is one that the user "partly" may only read. So a
// request that names one resource of each class shows which operation a broker checks.
var classes = map[string][]entry{
	"all":        {{kmsg.ACLOperationAll, allow}},
	"read":       {{kmsg.ACLOperationRead, allow}},
	"write":      {{kmsg.ACLOperationWrite, allow}},
	"create":     {{kmsg.ACLOperationCreate, allow}},
	"delete":     {{kmsg.ACLOperationDelete, allow}},
	"alter":      {{kmsg.ACLOperationAlter, allow}},
	"describe":   {{kmsg.ACLOperationDescribe, allow}},
	"configs":    {{kmsg.ACLOperationDescribeConfigs, allow}},
	"settings":   {{kmsg.ACLOperationAlterConfigs, allow}},
	"unread":     {{kmsg.ACLOperationAll, allow}, {kmsg.ACLOperationRead, deny}},
	"undescribe": {{kmsg.ACLOperationAll, allow}, {kmsg.ACLOperationDescribe, deny}},
	"none":       {},
}

// entry is the part of an ACL that says what a user may do.
type entry struct {
	op   kmsg.ACLOperation
	kind kmsg.ACLPermissionType
}

const (
	allow = kmsg.ACLPermissionTypeAllow
	deny  = kmsg.ACLPermissionTypeDeny
)

// clusterUsers are users that have one permission on the cluster, and all permissions on the
// resources of the class "all".
var clusterUsers = map[string]kmsg.ACLOperation{
	"c-create": kmsg.ACLOperationCreate, "c-alter": kmsg.ACLOperationAlter, "c-describe": kmsg.ACLOperationDescribe,
	"c-action": kmsg.ACLOperationClusterAction, "c-configs": kmsg.ACLOperationDescribeConfigs,
	"c-settings": kmsg.ACLOperationAlterConfigs, "c-idempotent": kmsg.ACLOperationIdempotentWrite,
}

const (
	superUser = compat.SecuredUser
	anonymous = "ANONYMOUS" // on the listener without SASL
)

// everyVersion is the number of users that run each version of a case. The others only run the
// last.
const everyVersion = 4

var users = append([]string{"allowed", "partly", "denied", anonymous}, slices.Sorted(maps.Keys(clusterUsers))...)

// userScript is a case that runs once as each user.
type userScript struct {
	name     string
	key      int16
	versions []int16 // versions between which the permissions differ
	// setUp creates what the requests name. It runs as the super user: once for all users, or, if
	// fresh is set, before each user.
	setUp func(s *session)
	fresh bool
	run   func(s *session, version int16)
}

// accessControl returns the ACLs of TestUsers.
func accessControl() []kmsg.CreateACLsRequestCreation {
	var out []kmsg.CreateACLsRequestCreation
	put := func(user string, on kmsg.ACLResourceType, pattern kmsg.ACLResourcePatternType, name string, e entry) {
		out = append(out, kmsg.CreateACLsRequestCreation{ResourceType: on, ResourceName: name, ResourcePatternType: pattern,
			Principal: "User:" + user, Host: "*", Operation: e.op, PermissionType: e.kind})
	}
	const literal, prefixed = kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed
	named := []kmsg.ACLResourceType{kmsg.ACLResourceTypeTopic, kmsg.ACLResourceTypeGroup, kmsg.ACLResourceTypeTransactionalId}
	for _, on := range named {
		for _, class := range slices.Sorted(maps.Keys(classes)) {
			for _, e := range classes[class] {
				put("partly", on, prefixed, class+".", e)
			}
		}
		put("*", on, prefixed, "read.", entry{kmsg.ACLOperationRead, allow})
		for user := range clusterUsers {
			put(user, on, prefixed, "all.", entry{kmsg.ACLOperationAll, allow})
		}
	}
	for user, op := range clusterUsers {
		put(user, kmsg.ACLResourceTypeCluster, literal, "kafka-cluster", entry{op, allow})
	}
	for _, on := range append(named, kmsg.ACLResourceTypeDelegationToken, kmsg.ACLResourceTypeUser, kmsg.ACLResourceTypeCluster) {
		name := "*"
		if on == kmsg.ACLResourceTypeCluster {
			name = "kafka-cluster"
		}
		put("allowed", on, literal, name, entry{kmsg.ACLOperationAll, allow})
		put("denied", on, literal, name, entry{kmsg.ACLOperationAll, allow})
		put("denied", on, literal, name, entry{kmsg.ACLOperationAll, deny})
	}
	put("partly", kmsg.ACLResourceTypeUser, literal, "User:creator", entry{kmsg.ACLOperationCreateTokens, allow})
	put("partly", kmsg.ACLResourceTypeUser, literal, "User:described", entry{kmsg.ACLOperationDescribeTokens, allow})
	return out
}

// secured is a broker of TestUsers.
type secured struct {
	*compat.Authorized
	name string
}

// as returns a session of a user. It shares what it creates with the sessions of the other users
// that get the same maps.
func (b *secured) as(t *testing.T, user, prefix string, made *session) *session {
	s := &session{t: t, name: b.name, addr: b.SASL, user: user, prefix: prefix, start: made.start, ids: made.ids, txns: made.txns, tokens: made.tokens}
	if user == anonymous {
		s.addr, s.user = b.Addr, ""
	}
	t.Cleanup(s.close)
	return s
}

func newFixture(start int64) *session {
	return &session{start: start, ids: map[string][16]byte{}, txns: map[string]txnProducer{}, tokens: map[string][]byte{}}
}

// logIn sends the user's name and password on a new connection.
func (s *session) logIn() {
	s.t.Helper()
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.Mechanism = "PLAIN"
	login := kmsg.NewPtrSASLAuthenticateRequest()
	login.SASLAuthBytes = []byte("\x00" + s.user + "\x00" + s.user + "-secret")
	s.quiet(1, hello)
	if r := s.quiet(1, login).(*kmsg.SASLAuthenticateResponse); r.ErrorCode != 0 {
		s.t.Fatalf("%s: log in as %s: error code %d", s.name, s.user, r.ErrorCode)
	}
}

// startSecured starts a broker with the ACLs of TestUsers.
func startSecured(t *testing.T, name, version string) *secured {
	t.Helper()
	more := append(slices.Clone(settings), "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
		"delegation.token.secret.key=secret", "group.share.enable=true")
	if version != "" {
		more = append(more, briefJVM)
	}
	var logins []string
	for _, user := range users {
		if user != anonymous {
			logins = append(logins, user)
		}
	}
	b := &secured{compat.SharedAuthorized(t, version, logins, more...), name}
	root := b.as(t, superUser, "setup.", newFixture(0))
	for i, r := range root.quiet(3, &kmsg.CreateACLsRequest{Creations: accessControl()}).(*kmsg.CreateACLsResponse).Results {
		if r.ErrorCode != 0 {
			t.Fatalf("%s: ACL %d: error code %d, %s", name, i, r.ErrorCode, or(r.ErrorMessage, ""))
		}
	}
	root.coordinate(root.topic("g"))
	root.txnReady("t")
	skipProducerID0(t, b.SASL, superUser)
	return b
}

// Users with different permissions get the same responses from both brokers, for every API key that
// the broker serves.
func TestUsers(t *testing.T) {
	kafka := startSecured(t, "Kafka", peerVersion)
	ours := startSecured(t, "the broker", "")
	scripts := servedTo(t, ours, slices.Concat(dataUsers, groupUsers, txnUsers, clusterAdminUsers, adminUsers, shareUsers, streamsUsers))
	logQuestions(t, kafka)
	run := strconv.FormatInt(time.Now().UnixMilli(), 36)
	start := time.Now().Add(-time.Hour).Truncate(time.Second).UnixMilli()
	number, ran := 0, 0
	for _, c := range scripts {
		for _, version := range c.versions {
			number++
			prefix := fmt.Sprintf("u%s-%d.", run, number)
			t.Run(fmt.Sprintf("%02d/%s/v%d", c.key, strings.ReplaceAll(c.name, " ", "-"), version), func(t *testing.T) {
				ran++
				var made [2]*session // what the requests name, on each broker
				for i, user := range users {
					if i >= everyVersion && version != c.versions[len(c.versions)-1] {
						break
					}
					t.Run(user, func(t *testing.T) {
						var played [2]*session
						for i, b := range [...]*secured{kafka, ours} {
							mine := prefix
							if c.fresh {
								mine += strings.ToLower(user) + "."
							}
							if made[i] == nil || c.fresh {
								made[i] = newFixture(start)
								if c.setUp != nil {
									c.setUp(b.as(t, superUser, mine, made[i]))
								}
							}
							played[i] = b.as(t, user, mine, made[i])
							c.run(played[i], version)
						}
						compare(t, played[0], played[1], script{name: c.name + " as " + user, key: c.key}, version)
					})
				}
			})
		}
	}
	summarize(t)
	compareQuestions(t, kafka, scripts, ran == number)
}

// servedTo returns the cases about the API keys that the broker serves. Each of these keys must
// have one.
func servedTo(t *testing.T, b *secured, all []userScript) []userScript {
	t.Helper()
	s := b.as(t, superUser, "keys.", newFixture(0))
	keys := s.quiet(2, kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys
	if len(keys) < 60 {
		t.Errorf("the broker serves only %d API keys", len(keys))
	}
	var out []userScript
	for _, k := range keys {
		before := len(out)
		for _, c := range all {
			if c.key == k.ApiKey {
				out = append(out, c)
			}
		}
		if len(out) == before {
			t.Errorf("%s (key %d) has no case with users", kmsg.NameForKey(k.ApiKey), k.ApiKey)
		}
	}
	return out
}

// each returns the name of a resource in each class.
func each(name string) []string {
	var out []string
	for _, class := range slices.Sorted(maps.Keys(classes)) {
		out = append(out, class+"/"+name)
	}
	return out
}

// topics creates a topic with one partition and one record in each class.
func topics(names ...string) func(s *session) {
	return func(s *session) {
		q := createTopics()
		var all []string
		for _, name := range names {
			all = append(all, each(name)...)
		}
		for _, name := range all {
			q.Topics = append(q.Topics, newTopic(s.topic(name), 1, 1))
		}
		for _, r := range s.quiet(7, q).(*kmsg.CreateTopicsResponse).Topics {
			if r.ErrorCode != 0 {
				s.t.Fatalf("%s: create %s: error code %d", s.name, r.Topic, r.ErrorCode)
			}
			s.ids[s.nameOf(r.Topic)] = r.TopicID
		}
		s.until(func() bool {
			return !slices.ContainsFunc(s.quiet(7, s.ends(all...)).(*kmsg.ListOffsetsResponse).Topics, func(t kmsg.ListOffsetsResponseTopic) bool {
				return t.Partitions[0].ErrorCode != 0
			})
		})
		for _, t := range s.quiet(9, s.produceTo(9, batch{}, all...)).(*kmsg.ProduceResponse).Topics {
			if code := t.Partitions[0].ErrorCode; code != 0 {
				s.t.Fatalf("%s: produce to %s: error code %d", s.name, t.Topic, code)
			}
		}
	}
}

// nameOf is the opposite of topic, for a name with a class.
func (s *session) nameOf(topic string) string {
	class, rest, _ := strings.Cut(topic, ".")
	return class + "/" + strings.TrimPrefix(rest, s.prefix)
}
