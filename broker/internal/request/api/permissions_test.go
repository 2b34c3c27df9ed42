package api

import (
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// recorder is an Authorizer that answers by itself and notes the questions.
type recorder struct {
	allow func(Permission) bool

	mu    sync.Mutex
	asked map[Permission]bool
}

// Authorize implements Authorizer.
func (a *recorder) Authorize(_ *Session, op acl.Operation, r acl.Resource, _ string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.asked[Permission{op, r}] = true
	return a.allow(Permission{op, r})
}

// AuthorizeSome implements Authorizer.
func (a *recorder) AuthorizeSome(s *Session, op acl.Operation, r acl.Resource) bool {
	return a.Authorize(s, op, r, "")
}

// fill gives every text the name "t" and every list one element, so that a request asks for
// something.
func fill(v reflect.Value, number int64) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("t")
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), number)
	case reflect.Slice:
		if v.Type().Elem().Kind() != reflect.Uint8 {
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill(v.Index(0), number)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Field(i); f.CanSet() && !strings.HasPrefix(v.Type().Field(i).Name, "Unknown") {
				fill(f, number)
			}
		}
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(number)
	}
}

// Handlers ask only for what the table has for their key. What the samples here cannot reach, a
// test of the handler does.
func TestPermissions(t *testing.T) {
	for _, row := range Table {
		want, ok := Permissions[row.Key]
		if !ok {
			t.Errorf("key %d has no entry", row.Key)
		}
		asked := map[Permission]bool{}
		answers := []func(Permission) bool{
			func(Permission) bool { return true }, func(Permission) bool { return false },
			func(p Permission) bool { return p.On != acl.Cluster }, func(p Permission) bool { return p.On != acl.Topic },
		}
		for _, allow := range answers {
			for _, number := range []int64{0, 1, 2, 4, -1} {
				for _, version := range []int16{protocol.APIs[index(row.Key)].Min, protocol.APIs[index(row.Key)].Max} {
					probe(t, row, version, number, &recorder{allow: allow, asked: asked})
				}
			}
		}
		for p := range asked {
			if row.Key == 75 && p.Op != acl.Describe {
				continue // it always lists the operations that the client may do
			}
			if !slices.Contains(want, p) {
				t.Errorf("key %d asks for %v on %v, which the table lacks", row.Key, acl.Operation(p.Op), acl.Resource(p.On))
			}
		}
		// These ask only about what there is, or need a coordinator, which this world lacks.
		quiet := []int16{16, 41, 60, 66, 68, 69}
		if len(want) > 0 && len(asked) == 0 && !slices.Contains(quiet, row.Key) {
			t.Errorf("key %d asks for nothing", row.Key)
		}
	}
}

func index(key int16) int {
	return slices.IndexFunc(protocol.APIs, func(a protocol.API) bool { return a.Key == key })
}

// probe calls a handler. The world here has no coordinators, so a handler may panic after its
// questions.
func probe(t *testing.T, row Row, version int16, number int64, who *recorder) {
	defer func() { _ = recover() }()
	w := newWorld(t)
	w.topic("t", []int32{1})
	w.merge(&controller.FeatureLevelRecord{Name: controller.ShareVersion, Level: 1}, &controller.FeatureLevelRecord{Name: controller.StreamsVersion, Level: 1})
	w.s.Authorizer = who
	w.who.SecurityProtocol, w.who.Principal = 3, "User:alice"
	h := protocol.Header{Key: row.Key, Version: version}
	q := protocol.NewRequest(h)
	fill(reflect.ValueOf(q).Elem(), number)
	q.SetVersion(version)
	r, err := row.Handle(w.s, &Call{Header: h, Session: w.who, Body: q, Received: w.s.Now()})
	if p, ok := r.(*Pending); ok && err == nil {
		_, _ = p.Wait(t.Context())
	}
}

func authorizerOf(t *testing.T, image func() *controller.Image, set ...string) (Authorizer, string, error) {
	t.Helper()
	source, err := config.FromSets(set)
	if err != nil {
		t.Fatal(err)
	}
	s, _, err := config.Resolve(source)
	if err != nil {
		t.Fatal(err)
	}
	return NewAuthorizer(s, image)
}

func TestNewAuthorizer(t *testing.T) {
	const standard = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	if a, _, err := authorizerOf(t, nil); err != nil || a != (AllowAll{}) {
		t.Error(a, err)
	}
	for _, bad := range [][]string{{"authorizer.class.name=com.example.Mine"}, {standard, "super.users=alice"}} {
		if _, _, err := authorizerOf(t, nil, bad...); err == nil {
			t.Errorf("%v is taken", bad)
		}
	}
	for _, old := range []string{"kafka.security.authorizer.AclAuthorizer", "kafka.security.auth.SimpleAclAuthorizer"} {
		if _, warning, err := authorizerOf(t, nil, "authorizer.class.name="+old); err != nil || warning == "" {
			t.Error(warning, err)
		}
	}
}

// A user sees and does what the entries allow, and a super user everything.
func TestACLs(t *testing.T) {
	w := newWorld(t)
	w.topic("a", []int32{1})
	w.topic("b", []int32{1})
	var err error
	w.s.Authorizer, _, err = authorizerOf(t, w.s.Image, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:root")
	if err != nil {
		t.Fatal(err)
	}
	w.merge(&controller.ACLRecord{ID: protocol.UUID{1}, Binding: acl.Binding{
		Resource: acl.Topic, Name: "a", Pattern: acl.Literal, Principal: "User:alice", Host: "127.0.0.1", Operation: acl.Read, Permission: acl.Allow,
	}})
	topics := func(principal, host string) string {
		t.Helper()
		w.who.Principal, w.who.RemoteHost = principal, host
		var names []string
		for _, topic := range call[*kmsg.MetadataResponse](w, 12, &kmsg.MetadataRequest{}).Topics {
			names = append(names, *topic.Topic)
		}
		return strings.Join(names, " ")
	}
	for who, want := range map[string]string{"User:alice 127.0.0.1": "a", "User:alice 127.0.0.2": "", "User:bob 127.0.0.1": "", "User:root ::1": "a b"} {
		principal, host, _ := strings.Cut(who, " ")
		if got := topics(principal, host); got != want {
			t.Errorf("%s sees %q, want %q", who, got, want)
		}
	}
	describe := &kmsg.DescribeACLsRequest{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	if r := call[*kmsg.DescribeACLsResponse](w, 3, describe); r.ErrorCode != 0 && w.who.Principal == "User:root" || len(r.Resources) > 1 {
		t.Errorf("%+v", r)
	}
	w.who.Principal, w.who.RemoteHost = "User:root", netip.IPv6Loopback().String()
	if r := call[*kmsg.DescribeACLsResponse](w, 3, describe); r.ErrorCode != 0 || len(r.Resources) != 1 || r.Resources[0].ACLs[0].Principal != "User:alice" {
		t.Errorf("%+v", r)
	}
	w.who.Principal = "User:alice"
	if r := call[*kmsg.DescribeACLsResponse](w, 3, describe); r.ErrorCode != int16(protocol.ClusterAuthorizationFailed) {
		t.Errorf("%+v", r)
	}
	w.s.Authorizer = AllowAll{}
	some := kmsg.CreateACLsRequestCreation{ResourceType: 2, ResourcePatternType: 3, Operation: 3, PermissionType: 3}
	if r := call[*kmsg.CreateACLsResponse](w, 3, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{some, some}}); len(r.Results) != 2 || r.Results[1].ErrorCode != int16(protocol.SecurityDisabled) {
		t.Errorf("%+v", r)
	}
}

// CVE-2026-112375: a client without ALTER_CONFIGS learns nothing from the check of a value, which
// may read files.
func TestConfigsAreAuthorizedBeforeTheyAreChecked(t *testing.T) {
	w := newWorld(t)
	w.s.Authorizer = &recorder{allow: func(Permission) bool { return false }, asked: map[Permission]bool{}}
	for _, c := range []struct{ broker, key, value string }{
		{"1", "listener.name.x.ssl.keystore.location", "/none"}, {"1", "log.cleaner.backoff.ms", "x"}, {"", "log.cleaner.backoff.ms", "x"},
		{"1", "node.id", "9"}, {"7", "log.cleaner.backoff.ms", "1"}, {"x", "log.cleaner.backoff.ms", "1"},
	} {
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: c.broker,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: c.key, Value: &c.value}}}}
		r := call[*kmsg.IncrementalAlterConfigsResponse](w, 1, q).Resources[0]
		old := &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: c.broker,
			Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: c.key, Value: &c.value}}}}}
		for _, r := range []alteredResource{alteredResource(r), call[*kmsg.AlterConfigsResponse](w, 2, old).Resources[0]} {
			if r.ErrorCode != int16(protocol.ClusterAuthorizationFailed) || r.ErrorMessage != nil || len(w.requests()) != 0 {
				t.Errorf("%+v: %+v", c, r)
			}
		}
	}
}

// The table of permissions has what Kafka's authorizer is asked for each key. The file comes from
// the log of a Kafka broker (compat-tests/differential/users_questions_test.go).
func TestPermissionsAreKafkas(t *testing.T) {
	text, err := os.ReadFile("testdata/kafka_permissions.txt")
	if err != nil {
		t.Fatal(err)
	}
	kafka := map[string]bool{
		"InitProducerId WRITE Topic":    true, // Kafka does not log questions about any topic
		"DescribeCluster ALTER Cluster": true, // only on controller listeners
		// These two need a group with members, and the session of a member.
		"ShareGroupDescribe DESCRIBE Topic": true,
		"ShareAcknowledge READ Topic":       true,
	}
	for _, line := range strings.Split(strings.TrimSpace(string(text)), "\n") {
		kafka[line] = true
	}
	resources := map[acl.Resource]string{acl.Topic: "Topic", acl.Group: "Group", acl.Cluster: "Cluster", acl.TransactionalID: "TransactionalId",
		acl.DelegationToken: "DelegationToken", acl.User: "User"}
	served := map[string]bool{}
	for _, row := range Table {
		name := protocol.APIs[index(row.Key)].Name
		served[name] = true
		for _, p := range Permissions[row.Key] {
			line := name + " " + acl.Operation(p.Op).String() + " " + resources[p.On]
			if !kafka[line] {
				t.Errorf("Kafka does not ask for %s", line)
			}
			delete(kafka, line)
		}
	}
	for line := range kafka {
		if name, _, _ := strings.Cut(line, " "); served[name] {
			t.Errorf("the table lacks %s", line)
		}
	}
}
