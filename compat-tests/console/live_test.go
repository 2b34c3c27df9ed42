package console

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	compat "weir/compat-tests"
)

// liveTopic is the topic "orders", whose live page is open.
type liveTopic struct {
	*browser
	t       *testing.T
	clients string
	values  []string // that were written, the newest first
}

// write produces n records to a partition.
func (l *liveTopic) write(partition int32, n int) {
	l.Helper()
	var all []*kgo.Record
	for range n {
		l.values = slices.Insert(l.values, 0, fmt.Sprint("v", len(l.values)))
		all = append(all, &kgo.Record{Topic: "orders", Partition: partition, Value: []byte(l.values[0])})
	}
	c := connect(l.t, l.clients) // it knows no earlier metadata
	if err := c.ProduceSync(compat.WaitContext(l.t), all...).FirstErr(); err != nil {
		l.Fatal(err)
	}
}

const liveValues = `[...document.querySelectorAll(".records td.value")].map(e => e.innerText).join()`

// showsAll waits until the page has each record once, in order, and so many gaps.
func (l *liveTopic) showsAll(gaps int) {
	l.Helper()
	l.equals(liveValues, strings.Join(l.values, ","))
	l.equals(`document.querySelectorAll(".gap").length`, fmt.Sprint(gaps))
}

// The page of a read-only console keeps its position, and marks what it cannot show.
func TestLiveContinues(t *testing.T) {
	settings := []string{"log.dirs=" + t.TempDir(), "listeners=PLAINTEXT://" + compat.FreeAddress(t),
		"http.listeners=" + compat.FreeAddress(t), "console.read.only=true"}
	broker, page, clients := startBroker(t, settings...)
	produce(t, clients, "orders", "old")
	l := &liveTopic{browser: open(t, page), t: t, clients: clients}
	l.visit("/topics/orders?order=live")
	l.write(0, 2)
	l.showsAll(0)

	l.fill("Pause")
	l.sees("Paused.")
	l.write(0, 3)
	l.fill("Resume")
	l.showsAll(0)

	l.click("td.value")
	l.sees("Paused while a record is expanded.")
	l.sees("Download the value")
	l.write(0, 1)
	l.everyLook("paused live") // takes longer than a record needs
	l.equals(liveValues, strings.Join(l.values[1:], ","))
	l.click(".open .expand")
	l.showsAll(0)

	l.click("td.offset a")
	l.sees("Partition 0, offset 6")
	l.write(0, 1)
	l.eval("history.back(); 0")
	l.showsAll(0)

	if err := broker.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	l.sees("Retrying…")
	startBroker(t, settings...)
	l.write(0, 20)
	l.showsAll(0)

	admin := kadm.NewClient(connect(t, clients))
	l.fill("Pause")
	if _, err := admin.UpdatePartitions(t.Context(), 3, "orders"); err != nil {
		t.Fatal(err)
	}
	l.write(2, 5)
	l.fill("Resume")
	l.showsAll(0)

	if _, err := admin.DeleteTopic(t.Context(), "orders"); err != nil {
		t.Fatal(err)
	}
	l.sees("Topic orders does not exist.")
	if _, err := admin.CreateTopic(t.Context(), 3000, 1, nil, "orders"); err != nil {
		t.Fatal(err)
	}
	l.write(2999, 4)
	l.showsAll(1)
	l.sees("This list has a gap. The topic was deleted and created again.")
	l.equals(listedRows, "4") // the others cannot be opened any more
	l.everyLook("live gap")

	l.fill("Pause")
	l.write(7, 600)
	l.fill("Resume")
	l.sees(l.values[0])
	l.write(7, 1)
	l.sees(l.values[0])
	l.sees("This list has 2 gaps. The latest: Up to 100 records skipped, because more arrived than this page can show: " +
		"partition 7, offsets 0 to 99.")
}

func TestLiveOverANewLeader(t *testing.T) {
	cluster := compat.StartCluster(t, compat.ClusterConfig{Brokers: 3})
	createOn(t, connect(t, cluster[0].Addr), "orders", []int32{3, 1, 2})
	_, ready := begin(t, "console", "--bootstrap-server", cluster.Seeds(), "--listen", "127.0.0.1:0")
	l := &liveTopic{browser: open(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready)), t: t, clients: cluster[0].Addr}
	l.write(0, 1)
	l.values = nil
	l.visit("/topics/orders?order=live")
	l.write(0, 5)
	l.showsAll(0)
	cluster[2].Stop(t)
	l.write(0, 5)
	l.showsAll(0)
}
