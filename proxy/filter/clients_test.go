package filter

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A rule that takes something away holds for unknown users and every spelling. One that allows
// something needs a proven name.
func TestClients(t *testing.T) {
	ann := Identity{User: "ann", LoginName: "ann@example.com", Groups: []string{"staff", ""}}
	carl := Identity{User: "carl", OtherNames: []string{"CN=carl,O=Example"}}
	app := Identity{User: "CN=app", HasUnknownLogin: true}
	dave := Identity{User: "dave", HasUnknownGroups: true}
	for _, c := range []struct {
		users, except Users
		who           Identity
		restricts     bool
		permits       bool
	}{
		{nil, nil, Identity{}, true, true},
		{nil, nil, ann, true, true},
		{Users{"ann"}, nil, Identity{}, true, false},
		{Users{"ann"}, nil, ann, true, true},
		{Users{"Ann"}, nil, ann, true, false},
		{Users{"*@example.com"}, nil, ann, true, true},
		{Users{"bob"}, nil, ann, false, false},
		{Users{"*"}, nil, Identity{}, true, true},
		{nil, Users{"ann"}, ann, false, false},
		{nil, Users{"ANN"}, ann, true, false},
		{nil, Users{"ann"}, carl, true, true},
		{nil, Users{"ann"}, Identity{}, true, false},
		{Users{"a*"}, Users{"ann"}, ann, false, false},
		{Users{"group:staff"}, nil, ann, true, true},
		{Users{"group:STAFF"}, nil, ann, true, false},
		{Users{"group:staff"}, nil, carl, false, false},
		{Users{"group:staff"}, nil, Identity{}, true, false},
		{Users{"group:staff"}, nil, Identity{User: "group:staff"}, false, false},
		{Users{"staff"}, nil, ann, false, false},
		{Users{GroupPrefix}, nil, ann, false, false}, // a group without members
		{Users{GroupPrefix}, nil, Identity{}, true, false},
		{Users{"group:staff"}, nil, dave, true, false},
		{Users{GroupPrefix, "ann"}, nil, dave, false, false},
		{nil, Users{"group:staff"}, dave, true, false},
		{Users{"group:staff"}, Users{"dave"}, dave, false, false},
		{Users{"dave"}, nil, dave, true, true},
		{Users{"CN=carl,*"}, nil, carl, true, true},
		{Users{"bob"}, nil, app, true, false},
		{Users{"CN=app"}, nil, app, true, true},
		{nil, Users{"bob"}, app, true, false},
		{nil, Users{"CN=app"}, app, false, false},
	} {
		clients, err := NewClients(c.users, c.except, []string{"app-*"})
		if err != nil {
			t.Fatal(err)
		}
		x := &Exchange{ClientID: "app-1"}
		x.Client.Identify(c.who)
		if got := clients.Restricts(x); got != c.restricts {
			t.Errorf("%+v: restricts %v", c, got)
		}
		if got := clients.Permits(x); got != c.permits {
			t.Errorf("%+v: permits %v", c, got)
		}
		if n := testing.AllocsPerRun(10, func() { clients.Restricts(x); clients.Permits(x) }); n > 0 {
			t.Errorf("%+v: each request allocates memory %v times", c, n)
		}
		x.ClientID = "other"
		if clients.Restricts(x) || clients.Permits(x) {
			t.Errorf("%+v: the rule holds for another client id", c)
		}
	}
	for _, bad := range []Users{{"["}, {""}} {
		if _, err := NewClients(bad, nil, nil); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

// A program that sets the user of a client itself gets the rules for this user.
func TestClientOfProgram(t *testing.T) {
	var c Client
	c.Identify(Identity{User: "ann", Groups: []string{"staff"}})
	c.Principal = "User:Bob"
	if !AllowsUser([]string{"Bob"}, &c) || AllowsUser([]string{"ann", "group:staff"}, &c) || !RestrictsUser([]string{"bob"}, &c) {
		t.Error("the client still counts as ann")
	}
}

// A filter that is limited to some clients neither acts on others nor reads their messages.
func TestLimitedHooks(t *testing.T) {
	clients, err := NewClients(Users{"bob"}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	refuse := func(*Exchange, *kmsg.ProduceRequest) (kmsg.Response, error) { return nil, Refuse(1, "") }
	metadata := OnRequest(func(*Exchange, *kmsg.MetadataRequest) (kmsg.Response, error) { return nil, nil })
	metadata.Response = func(*Exchange, kmsg.Response) error { return Refuse(1, "") }
	heartbeat := Hook{Key: int16(kmsg.Heartbeat), Before: func(*Exchange) error { return Refuse(1, "") }}
	chain := NewChain(hooked(clients.Limit([]Hook{OnRequest(refuse), metadata, heartbeat})))
	for _, who := range []struct {
		user string
		acts bool
	}{{"bob", true}, {"ann", false}, {"", true}} {
		begin := func(key kmsg.Key) *Exchange {
			x := &Exchange{Key: int16(key)}
			x.Client.Identify(Identity{User: who.user})
			chain.Begin(x)
			return x
		}
		if enough, err := begin(kmsg.Produce).Start(nil); enough == who.acts || err != nil {
			t.Errorf("%q: the start of a request is enough: %v, %v", who.user, enough, err)
		}
		if _, err := begin(kmsg.Produce).Request(kmsg.NewPtrProduceRequest()); (err != nil) != who.acts {
			t.Errorf("%q: Request: %v", who.user, err)
		}
		if err := begin(kmsg.Heartbeat).Before(); (err != nil) != who.acts {
			t.Errorf("%q: Before: %v", who.user, err)
		}
		x := begin(kmsg.Metadata)
		if _, err := x.Request(kmsg.NewPtrMetadataRequest()); err != nil {
			t.Fatal(err)
		}
		if x.Answers() != who.acts {
			t.Errorf("%q: the response is read: %v", who.user, x.Answers())
		}
	}
}
