package api

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// Without a login nobody manages tokens, and the refusal has Kafka's -1 for each time.
func TestTokensNeedALogin(t *testing.T) {
	w := newWorld(t)
	want := int16(protocol.DelegationTokenRequestNotAllowed)
	if r := call[*kmsg.CreateDelegationTokenResponse](w, 3, &kmsg.CreateDelegationTokenRequest{}); r.ErrorCode != want || r.IssueTimestamp != -1 || r.ExpiryTimestamp != -1 || r.MaxTimestamp != -1 {
		t.Errorf("create: got %+v", r)
	}
	if r := call[*kmsg.RenewDelegationTokenResponse](w, 2, &kmsg.RenewDelegationTokenRequest{}); r.ErrorCode != want || r.ExpiryTimestamp != -1 {
		t.Errorf("renew: got %+v", r)
	}
	if r := call[*kmsg.ExpireDelegationTokenResponse](w, 2, &kmsg.ExpireDelegationTokenRequest{}); r.ErrorCode != want || r.ExpiryTimestamp != -1 {
		t.Errorf("expire: got %+v", r)
	}
	if len(w.requests()) > 0 {
		t.Errorf("the controller got %d requests", len(w.requests()))
	}
}

// A token is visible to its owner, its requester and its renewers, and to whoever may describe it.
func TestDescribedTokens(t *testing.T) {
	w := newWorld(t)
	w.s.Config = settings(t, "delegation.token.secret.key=secret")
	w.merge(&controller.TokenRecord{Token: controller.DelegationToken{ID: "id", Owner: "User:owner", Requester: "User:requester", Renewers: []string{"User:renewer"},
		ExpiresMs: 1 << 60, MaxMs: 1 << 60}})
	w.who.SecurityProtocol = 3
	ask := func(user string, owners ...string) int {
		w.who.Principal = "User:" + user
		q := &kmsg.DescribeDelegationTokenRequest{}
		for _, name := range owners {
			q.Owners = append(q.Owners, kmsg.DescribeDelegationTokenRequestOwner{PrincipalType: "User", PrincipalName: name})
		}
		return len(call[*kmsg.DescribeDelegationTokenResponse](w, 3, q).TokenDetails)
	}
	w.auth.deny(acl.Describe, acl.DelegationToken, "id")
	w.auth.deny(acl.DescribeTokens, acl.User, "User:owner")
	for user, want := range map[string]int{"owner": 1, "requester": 1, "renewer": 1, "other": 0} {
		if got := ask(user); got != want {
			t.Errorf("%s sees %d tokens, want %d", user, got, want)
		}
		if got := ask("owner", user); got != want {
			t.Errorf("the owner finds %d tokens of %s, want %d", got, user, want)
		}
	}
	w.auth = rules{}
	if got := ask("other"); got != 1 {
		t.Errorf("a user with permission sees %d tokens, want 1", got)
	}
}

// The refusal names no users and no quotas. Its shape is Kafka's.
func TestRefusedDescriptions(t *testing.T) {
	w := newWorld(t)
	w.auth.deny(acl.Describe, acl.Cluster, acl.ClusterName)
	w.auth.deny(acl.DescribeConfigs, acl.Cluster, acl.ClusterName)
	users := []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: "a"}, {Name: "b"}}
	s := call[*kmsg.DescribeUserSCRAMCredentialsResponse](w, 0, &kmsg.DescribeUserSCRAMCredentialsRequest{Users: users})
	code(t, s.ErrorCode, protocol.ClusterAuthorizationFailed, "SCRAM credentials")
	if len(s.Results) != 2 || s.ErrorMessage != nil {
		t.Fatalf("got %+v, want two entries and no message", s)
	}
	for _, r := range s.Results {
		if r.User != "" || r.ErrorMessage != nil || len(r.CredentialInfos) > 0 || r.ErrorCode != s.ErrorCode {
			t.Errorf("got %+v, want only the error code", r)
		}
	}
	q := call[*kmsg.DescribeClientQuotasResponse](w, 1, &kmsg.DescribeClientQuotasRequest{})
	code(t, q.ErrorCode, protocol.ClusterAuthorizationFailed, "quotas")
	if q.ErrorMessage != nil {
		t.Errorf("got the message %q, want none", *q.ErrorMessage)
	}
}

// Kafka replaces variables in settings with parts of files and of the environment, and its error
// messages show them (CVE-2024-31141). Here a variable in a client's value stays text.
func TestVariablesInSettingsStayText(t *testing.T) {
	w := newWorld(t)
	t.Setenv("WEIR_TEST_SECRET", "hush")
	file := filepath.Join(t.TempDir(), "secrets")
	if err := os.WriteFile(file, []byte("key=hush"), 0o600); err != nil {
		t.Fatal(err)
	}
	const class = "org.apache.kafka.common.config.provider."
	for provider, value := range map[string]string{class + "EnvVarConfigProvider": "${x:WEIR_TEST_SECRET}", class + "FileConfigProvider": "${x:" + file + ":key}"} {
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		r := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}
		for _, kv := range [][2]string{{"config.providers", "x"}, {"config.providers.x.class", provider}, {"log.cleaner.backoff.ms", value}} {
			r.Configs = append(r.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: kv[0], Value: &kv[1]})
		}
		q.Resources = append(q.Resources, r)
		got := call[*kmsg.IncrementalAlterConfigsResponse](w, 1, q).Resources[0]
		if m := got.ErrorMessage; got.ErrorCode == 0 || m == nil || !strings.Contains(*m, value) || strings.Contains(*m, "hush") {
			t.Errorf("%s: got %+v, want an error with the value as it was sent", value, got)
		}
	}
}
