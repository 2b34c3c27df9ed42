package api

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Only the deletion of a configured user is rejected. Its password can change, and other users are deleted.
func TestDeleteConfiguredUser(t *testing.T) {
	w := newWorld(t)
	w.s.LoginUsers = func(context.Context) []protocol.ConfiguredUser {
		return []protocol.ConfiguredUser{{Name: "admin", Config: "a.config"}, {Name: "admin", Config: "b.config"}, {Name: "node"}}
	}
	w.answer = func(_ context.Context, req kmsg.Request) (kmsg.Response, error) { return req.ResponseKind(), nil }
	r := call[*kmsg.AlterUserSCRAMCredentialsResponse](w, 0, &kmsg.AlterUserSCRAMCredentialsRequest{
		Deletions:  []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: "admin", Mechanism: 2}, {Name: "bob", Mechanism: 2}},
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: "admin", Mechanism: 1}, {Name: "node", Mechanism: 2}},
	})
	if len(r.Results) != 1 || r.Results[0].User != "admin" || !strings.Contains(value(r.Results[0].ErrorMessage), "a.config") {
		t.Fatalf("got %+v, want one error that names the config", r.Results)
	}
	code(t, r.Results[0].ErrorCode, protocol.UnacceptableCredential, "admin")
	sent := w.requests()[0].(*kmsg.AlterUserSCRAMCredentialsRequest)
	if len(sent.Deletions) != 1 || sent.Deletions[0].Name != "bob" || len(sent.Upsertions) != 1 || sent.Upsertions[0].Name != "node" {
		t.Errorf("the controller got %+v", sent)
	}
}
