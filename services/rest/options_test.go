package rest

import (
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/security/web"
)

func TestUsersBackOffFromDeniedTopics(t *testing.T) {
	for who, want := range map[*web.Caller]bool{
		{ID: "a visitor of an open broker", Principal: web.Anonymous, Dial: new(net.Dialer).DialContext}: false,
		{ID: "a visitor of weir rest", Principal: web.Anonymous}:                                         true,
		{ID: "a user", Principal: "User:a", Dial: new(net.Dialer).DialContext}:                           true,
	} {
		options, err := client.Options(client.Properties{"bootstrap.servers": "127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		c, err := kgo.NewClient(append(options, backoffFor(who)...)...)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		if age, _ := c.OptValue(kgo.MetadataMinAge).(time.Duration); (age > 100*time.Millisecond) != want {
			t.Errorf("%s requests metadata every %v", who.ID, age)
		}
	}
}
