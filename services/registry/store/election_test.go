package store

import "testing"

// TestElectionWithOldRegistries checks that a registry sends only what Confluent 5.5 knows. That
// version stops taking part in elections when a message has other members.
func TestElectionWithOldRegistries(t *testing.T) {
	e := &election{own: identity{Version: 1, Host: "a", Port: 8081, Eligible: true, Scheme: "http"}}
	const own = `{"version":1,"host":"a","port":8081,"master_eligibility":true,"scheme":"http"}`
	if got := string(e.JoinGroupMetadata(nil, nil, 0)); got != own {
		t.Errorf("the registry joins with %s, want %s", got, own)
	}
	members := balancer{{identity: e.own, member: "m"}}
	const want = `{"version":1,"error":0,"master":"m","master_identity":` + own + `}`
	if got := string(members.IntoSyncAssignment()[0].MemberAssignment); got != want {
		t.Errorf("the assignment is %s, want %s", got, want)
	}
}
