package rest

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"weir/client"
	"weir/web"
)

func TestUsersBackOffFromDeniedTopics(t *testing.T) {
	for principal, want := range map[string]bool{web.Anonymous: false, "User:a": true} {
		options, err := client.Options(client.Properties{"bootstrap.servers": "127.0.0.1:0"})
		if err != nil {
			t.Fatal(err)
		}
		c, err := kgo.NewClient(append(options, backoffFor(&web.Caller{Principal: principal})...)...)
		if err != nil {
			t.Fatal(err)
		}
		c.Close()
		if age, _ := c.OptValue(kgo.MetadataMinAge).(time.Duration); (age > 100*time.Millisecond) != want {
			t.Errorf("%s requests metadata every %v", principal, age)
		}
	}
}
