package controller

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/config"
	"weir/protocol"
	"weir/security/acl"
	"weir/security/sasl"
)

// securedBroker is a cluster of one broker that knows the feature, with settings as name=value.
func securedBroker(t *testing.T, settings ...string) *world {
	t.Helper()
	w := newWorld(t, 7, false)
	w.c.cfg.NodeID = 1
	source, err := config.FromSets(append(settings, "node.id=1"))
	if err != nil {
		t.Fatal(err)
	}
	if w.c.cfg.Static, _, err = config.Resolve(source); err != nil {
		t.Fatal(err)
	}
	w.commit([]Record{&RegisterBrokerRecord{BrokerID: 1, Incarnation: uuidA, BrokerEpoch: -1, LogDirs: []protocol.UUID{uuidB}, Features: SupportedFeatures}})
	return w
}

func creation(name, principal string, op acl.Operation) kmsg.CreateACLsRequestCreation {
	return kmsg.CreateACLsRequestCreation{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: name, ResourcePatternType: kmsg.ACLResourcePatternType(acl.Literal),
		Principal: principal, Host: "*", Operation: kmsg.ACLOperation(op), PermissionType: kmsg.ACLPermissionType(acl.Allow),
	}
}

func (w *world) createACLs(creations ...kmsg.CreateACLsRequestCreation) (codes []protocol.Code) {
	w.t.Helper()
	for _, r := range w.handle(&kmsg.CreateACLsRequest{Creations: creations}).(*kmsg.CreateACLsResponse).Results {
		codes = append(codes, protocol.Code(r.ErrorCode))
	}
	return codes
}

func (w *world) allows(principal string, op acl.Operation, topic string) bool {
	allowed, _ := w.m.ACLIndex().Decide(acl.Client{Principal: principal, Host: netip.MustParseAddr("127.0.0.1")}, op, acl.Topic, topic)
	return allowed
}

func TestAlterACLs(t *testing.T) {
	w := securedBroker(t)
	bad := creation("b", "User:a", acl.Read)
	bad.Host = "10.0.0.0/33"
	cluster := creation("other", "User:a", acl.Read)
	cluster.ResourceType = kmsg.ACLResourceTypeCluster
	got := w.createACLs(creation("a", "User:a", acl.Read), creation("a", "User:a", acl.Read), bad, cluster, creation("", "User:a", acl.Read), creation("b", "User:a", acl.Write))
	if want := []protocol.Code{0, 0, protocol.InvalidRequest, protocol.InvalidRequest, protocol.InvalidRequest, 0}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
	if !w.allows("User:a", acl.Read, "a") || w.allows("User:b", acl.Read, "a") || w.m.ACLIndex().Len() != 2 || w.m.Feature(SecurityVersion) != 1 {
		t.Error("the entries do not hold")
	}
	offset := w.offset
	if got := w.createACLs(creation("a", "User:a", acl.Read)); got[0] != 0 || w.offset != offset {
		t.Error("an entry that exists is written again", got)
	}
	w.snapshot()

	any := kmsg.DeleteACLsRequestFilter{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}
	one, unknown := any, any
	one.ResourceName, unknown.Operation = ptr("a"), 99
	r := w.handle(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{one, any, unknown}}).(*kmsg.DeleteACLsResponse)
	if len(r.Results[0].MatchingACLs) != 1 || len(r.Results[1].MatchingACLs) != 2 || r.Results[2].ErrorCode != int16(protocol.InvalidRequest) {
		t.Errorf("%+v", r.Results)
	}
	if w.m.ACLIndex().Len() != 0 || w.allows("User:a", acl.Read, "a") {
		t.Error("the entries are still there")
	}
}

// CVE-2024-27309: after one of several entries of a resource is deleted, the others still hold.
func TestDeletingOneACLKeepsTheOthers(t *testing.T) {
	w := securedBroker(t)
	deny := creation("a", "User:mallory", acl.Read)
	deny.PermissionType = kmsg.ACLPermissionType(acl.Deny)
	w.createACLs(creation("a", "User:*", acl.Read), creation("a", "User:b", acl.Write), deny)
	w.handle(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1, Principal: ptr("User:b"), Operation: 1, PermissionType: 1}}})
	w.snapshot()
	if w.allows("User:mallory", acl.Read, "a") || !w.allows("User:a", acl.Read, "a") || w.allows("User:b", acl.Write, "a") {
		t.Error("the wrong entries are left")
	}
}

// snapshot goes on with an image that was made from a snapshot of the one before.
func (w *world) snapshot() {
	w.t.Helper()
	_, records, err := DecodeBatch(AppendBatch(nil, 1, slices.Collect(w.m.Records())))
	if err != nil {
		w.t.Fatal(err)
	}
	m, _, err := Merge(NewImage(), records, w.m.Offset, w.m.Epoch)
	if err != nil {
		w.t.Fatal(err)
	}
	sameImage(w.t, w.m, m)
	w.m = m
}

func TestTooManyACLs(t *testing.T) {
	w := securedBroker(t)
	var many []kmsg.CreateACLsRequestCreation
	for i := range MaxRecordsPerUserOp + 1 {
		many = append(many, creation(fmt.Sprint(i), "User:a", acl.Read))
	}
	if got := w.createACLs(many...); got[0] != protocol.PolicyViolation || got[len(got)-1] != protocol.PolicyViolation || w.m.ACLIndex().Len() != 0 {
		t.Error(got[0], w.m.ACLIndex().Len())
	}
}

// TestTooManyDeletedACLs checks that a request that matches too many entries deletes none.
func TestTooManyDeletedACLs(t *testing.T) {
	w := securedBroker(t)
	for from := 0; from <= MaxRecordsPerUserOp; from += 5000 {
		var many []kmsg.CreateACLsRequestCreation
		for i := range 5000 {
			many = append(many, creation(fmt.Sprint(from+i), "User:a", acl.Read))
		}
		w.createACLs(many...)
	}
	q := kmsg.NewPtrDeleteACLsRequest()
	name := "7"
	for _, of := range []*string{nil, &name} {
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceType, f.ResourceName, f.ResourcePatternType = kmsg.ACLResourceTypeTopic, of, kmsg.ACLResourcePatternTypeAny
		f.Operation, f.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
		q.Filters = append(q.Filters, f)
	}
	before := w.m.ACLIndex().Len()
	resp, records := deleteACLs(Input{Image: w.m}, q)
	for _, r := range resp.(*kmsg.DeleteACLsResponse).Results {
		if protocol.Code(r.ErrorCode) != protocol.InvalidRequest || len(r.MatchingACLs) > 0 {
			t.Errorf("got %s with %d entries", protocol.Code(r.ErrorCode), len(r.MatchingACLs))
		}
	}
	if before <= MaxRecordsPerUserOp || len(records) > 0 {
		t.Errorf("%d entries, %d are deleted", before, len(records))
	}
}

// The first such record finalizes the feature, even beside a registration from before an upgrade.
func TestSecurityFeature(t *testing.T) {
	w := soleBroker(t) // it serves no features
	if got := w.createACLs(creation("a", "User:a", acl.Read)); got[0] != protocol.None || w.m.Feature(SecurityVersion) != 1 {
		t.Error(got)
	}
	down := &kmsg.UpdateFeaturesRequest{FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{Feature: SecurityVersion, UpgradeType: 2}}}
	if r := w.handle(down).(*kmsg.UpdateFeaturesResponse); r.ErrorCode == 0 {
		t.Error("the feature is taken back while there are ACLs")
	}
	w.handle(&kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: 1, ResourcePatternType: 1, Operation: 1, PermissionType: 1}}})
	if r := w.handle(down).(*kmsg.UpdateFeaturesResponse); r.ErrorCode != 0 || w.m.Feature(SecurityVersion) != 0 {
		t.Errorf("%v", protocol.Code(r.ErrorCode))
	}
}

func TestAlterSCRAM(t *testing.T) {
	w := securedBroker(t)
	salted, err := pbkdf2.Key(sha256.New, "secret", []byte("salt"), 4096, sha256.Size)
	if err != nil {
		t.Fatal(err)
	}
	set := func(user string, mechanism int8, iterations int32) kmsg.AlterUserSCRAMCredentialsRequestUpsertion {
		return kmsg.AlterUserSCRAMCredentialsRequestUpsertion{Name: user, Mechanism: mechanism, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: salted}
	}
	alter := func(deletions []kmsg.AlterUserSCRAMCredentialsRequestDeletion, upsertions ...kmsg.AlterUserSCRAMCredentialsRequestUpsertion) string {
		t.Helper()
		var out []string
		q := &kmsg.AlterUserSCRAMCredentialsRequest{Deletions: deletions, Upsertions: upsertions}
		for _, r := range w.handle(q).(*kmsg.AlterUserSCRAMCredentialsResponse).Results {
			out = append(out, fmt.Sprintf("%s:%d", r.User, r.ErrorCode))
		}
		return strings.Join(out, " ")
	}
	remove := func(user string) kmsg.AlterUserSCRAMCredentialsRequestDeletion {
		return kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: user, Mechanism: 1}
	}
	got := alter([]kmsg.AlterUserSCRAMCredentialsRequestDeletion{remove("gone")},
		set("alice", 1, 4096), set("few", 1, 4095), set("many", 1, 16385), set("", 1, 4096), set("what", 3, 4096), set("twice", 1, 4096), set("twice", 2, 4096))
	if want := "gone:91 alice:0 few:93 many:93 :93 what:33 twice:92"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	w.snapshot()
	// What is stored is what a login is checked against.
	want, err := sasl.NewCredential(sasl.SCRAM256, "secret", "salt", 4096)
	if err != nil {
		t.Fatal(err)
	}
	c, ok := w.m.SCRAMCredential("alice", 1)
	if !ok || c.StoredKey != string(want.StoredKey) || c.ServerKey != string(want.ServerKey) || c.Salt != "salt" {
		t.Error("the credential is not that of the password")
	}
	if s := fmt.Sprintf("%v %+v %#v", c, &SCRAMRecord{"alice", 1, c}, c); strings.Contains(s, c.StoredKey) || strings.Contains(s, "salt") {
		t.Error("a credential is printed")
	}
	if got := alter([]kmsg.AlterUserSCRAMCredentialsRequestDeletion{remove("alice")}, set("alice", 1, 4096)); got != "alice:92" {
		t.Error(got)
	}
	if got := alter([]kmsg.AlterUserSCRAMCredentialsRequestDeletion{remove("alice")}); got != "alice:0" || w.m.holdsSecurity() {
		t.Error(got)
	}
}

// Before 3.5-IV2, the metadata has no SCRAM credentials.
func TestSCRAMWithOldMetadata(t *testing.T) {
	w := securedBroker(t)
	w.commit([]Record{&FeatureLevelRecord{Name: MetadataVersion, Level: 10}})
	r := w.handle(&kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions:  []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "alice", Mechanism: 1}, {Name: "bob", Mechanism: 1}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "bob", Mechanism: 1}},
	}).(*kmsg.AlterUserSCRAMCredentialsResponse)
	for i, want := range []protocol.Code{protocol.UnsupportedVersion, protocol.UnsupportedVersion} {
		if got := protocol.Code(r.Results[i].ErrorCode); got != want {
			t.Errorf("%s: %v, want %v", r.Results[i].User, got, want)
		}
	}
}

func TestDelegationTokens(t *testing.T) {
	w := securedBroker(t, "delegation.token.secret.key=k3y", "delegation.token.expiry.time.ms=100", "delegation.token.max.lifetime.ms=250")
	by := func(user string, q kmsg.Request) kmsg.Response {
		t.Helper()
		q.SetVersion(q.MaxVersion())
		return w.handle(&ClientRequest{Request: q, Client: Client{User: user}})
	}
	start := w.now
	made := by("alice", &kmsg.CreateDelegationTokenRequest{Renewers: []kmsg.CreateDelegationTokenRequestRenewer{{PrincipalType: "User", PrincipalName: "bob"}}}).(*kmsg.CreateDelegationTokenResponse)
	if made.ErrorCode != 0 || made.PrincipalName != "alice" || made.ExpiryTimestamp != start+100 || made.MaxTimestamp != start+250 || len(made.HMAC) != 64 {
		t.Fatalf("%+v", made)
	}
	w.snapshot()
	renew := func(user string, secret []byte) (protocol.Code, int64) {
		t.Helper()
		r := by(user, &kmsg.RenewDelegationTokenRequest{HMAC: secret, RenewTimeMillis: -1}).(*kmsg.RenewDelegationTokenResponse)
		return protocol.Code(r.ErrorCode), r.ExpiryTimestamp - start
	}
	for _, c := range []struct {
		after  int64
		user   string
		secret []byte
		code   protocol.Code
		until  int64
	}{
		{90, "bob", made.HMAC, 0, 190},
		{90, "mallory", made.HMAC, protocol.DelegationTokenOwnerMismatch, 0},
		{90, "alice", []byte("x"), protocol.DelegationTokenNotFound, 0},
		{180, "alice", made.HMAC, 0, 250}, // not longer than it may live
		{251, "alice", made.HMAC, protocol.DelegationTokenExpired, 0},
	} {
		w.now = start + c.after
		if code, until := renew(c.user, c.secret); code != c.code || code == 0 && until != c.until {
			t.Errorf("%+v: %v, %d", c, code, until)
		}
	}
	// The controller removes it by itself.
	w.now += 3_600_000
	for range 2 { // the first round fences the broker, which was not heard
		w.commit(w.c.Tick(w.input(nil)))
	}
	if w.m.holdsSecurity() {
		t.Error("an expired token is kept")
	}
	again := by("alice", &kmsg.CreateDelegationTokenRequest{}).(*kmsg.CreateDelegationTokenResponse)
	later := by("alice", &kmsg.ExpireDelegationTokenRequest{HMAC: again.HMAC, ExpiryPeriodMillis: 1000}).(*kmsg.ExpireDelegationTokenResponse)
	if got := w.m.DelegationToken(again.TokenID).ExpiresMs; later.ExpiryTimestamp != again.MaxTimestamp || got != again.MaxTimestamp {
		t.Errorf("the token expires at %d, want its maximum of %d: %+v", got, again.MaxTimestamp, later)
	}
	if r := by("mallory", &kmsg.ExpireDelegationTokenRequest{HMAC: again.HMAC, ExpiryPeriodMillis: -1}).(*kmsg.ExpireDelegationTokenResponse); r.ErrorCode != int16(protocol.DelegationTokenOwnerMismatch) {
		t.Errorf("%+v", r)
	}
	if r := by("alice", &kmsg.ExpireDelegationTokenRequest{HMAC: again.HMAC, ExpiryPeriodMillis: -1}).(*kmsg.ExpireDelegationTokenResponse); r.ErrorCode != 0 || w.m.holdsSecurity() {
		t.Errorf("%+v", r)
	}
	none := securedBroker(t)
	if r := none.handle(&kmsg.CreateDelegationTokenRequest{}).(*kmsg.CreateDelegationTokenResponse); r.ErrorCode != int16(protocol.DelegationTokenAuthDisabled) {
		t.Errorf("%+v", r)
	}
}
