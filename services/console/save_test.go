package console

import (
	"net/http"
	"testing"
	"time"

	"weir/client/fetch"

	"github.com/twmb/franz-go/pkg/kgo"
)

func init() { fetch.StableWait = 0 }

func TestSaveBehindOpenTransaction(t *testing.T) {
	s := start(t)
	s.create("t", 1)
	for _, key := range []string{"open", "hidden"} {
		c := s.newClient(kgo.TransactionalID(key), kgo.TransactionTimeout(10*time.Minute))
		err := c.BeginTransaction()
		if err == nil {
			err = c.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Key: []byte(key)}).FirstErr()
		}
		if err == nil && key != "open" {
			err = c.EndTransaction(t.Context(), kgo.TryCommit)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for began := time.Now(); time.Since(began) < patience; <-time.After(10 * time.Millisecond) {
		if ends, _ := s.admin.ListEndOffsets(t.Context(), "t"); ends["t"][0].Offset == 3 { // with the marker
			break
		}
	}
	s.produce(&kgo.Record{Topic: "t", Key: []byte("plain")})
	for _, order := range []string{"newest", "oldest"} {
		s.contains(s.get("/topics/t/file?order="+order, http.StatusConflict), "hides committed records")
		s.contains(s.source("/topics/t/file?where=@key+not+in+(hidden,+x)&order="+order, 200), "plain")
	}
}
