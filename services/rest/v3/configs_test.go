package v3

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/broker/brokertest"
)

// pieces notes the longest piece of an answer.
type pieces struct {
	*httptest.ResponseRecorder
	longest int
}

func (p *pieces) Write(data []byte) (int, error) {
	p.longest = max(p.longest, len(data))
	return p.ResponseRecorder.Write(data)
}

// TestConfigsOfManyTopics lists configs whose text is much longer than the API may hold.
func TestConfigsOfManyTopics(t *testing.T) {
	options := []kgo.Opt{kgo.SeedBrokers(brokertest.Start(t).Addr())}
	a, err := New(Config{Client: options, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	var names []string
	for i := range 2*topicsAtOnce + 10 {
		names = append(names, fmt.Sprintf("t%03d", i))
	}
	if _, err := kadm.NewClient(a.producer.Client).CreateTopics(t.Context(), 1, 1, nil, names...); err != nil {
		t.Fatal(err)
	}
	get := func(path string, into any) *pieces {
		w := &pieces{ResponseRecorder: httptest.NewRecorder()}
		a.ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
		if err := json.Unmarshal(w.Body.Bytes(), into); err != nil {
			t.Fatal(err)
		}
		return w
	}
	var clusters list[clusterResource]
	get("/v3/clusters", &clusters)
	var configs list[configResource]
	w := get("/v3/clusters/"+clusters.Data[0].ID+"/topics/-/configs", &configs)
	if total := w.Body.Len(); total < 1<<20 || w.longest > 16<<10 {
		t.Errorf("%d bytes are written in pieces of %d bytes", total, w.longest)
	}
	perTopic := len(configs.Data) / len(names)
	for i, c := range configs.Data {
		if c.Topic != names[i/perTopic] {
			t.Fatalf("entry %d is for topic %s, want %s", i, c.Topic, names[i/perTopic])
		}
	}
}
