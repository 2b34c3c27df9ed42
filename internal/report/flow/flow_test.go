package flow

import (
	"encoding/xml"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"weir/internal/report/findings"
	"weir/internal/testkit/testseed"
)

func number(n int64) string { return strconv.FormatInt(n, 10) }

func writer(id, host, topic string, records int64) Writer {
	return Writer{Client: findings.Client{ID: id, Host: host}, Topic: topic, Records: records}
}

// describe lists the arrows, and the boxes that have findings.
func describe(p *Picture) (lines []string) {
	add := func(name string, l label) {
		for _, f := range l.findings {
			l.text += " !" + string(f.Name)
		}
		lines = append(lines, name+": "+l.text)
	}
	for _, a := range p.arrows {
		add(a.from.Name+a.from.host+">"+a.to.Name, a.label)
	}
	for _, b := range p.boxes {
		if len(b.findings) > 0 {
			add(b.Name, b.label)
		}
	}
	return lines
}

func TestPicture(t *testing.T) {
	shop, tx := findings.Client{ID: "shop", Host: "@1"}, findings.Client{ID: "tx", Host: "@1"}
	g := &Graph{
		Topics: []Topic{{"orders", 1}, {"bills", 2}, {"idle", 1}},
		Writers: []Writer{
			writer("shop", "@1", "orders", 2), writer("shop", "@1", "orders", 3), writer("shop", "@2", "orders", 4),
			writer("tx", "@1", "orders", 1), writer("biller", "@1", "bills", 7), writer("shop", "@1", "unlisted", 1),
		},
		Groups: []Group{
			{"billing", "Stable", []string{"biller"}, map[string]string{"orders": "3"}},
			{"lost", "Stable", []string{"x"}, nil}, {"registry", "Stable", []string{"y"}, nil},
		},
		Findings: []findings.Finding{
			findings.HeldBack(findings.Transaction{Topic: "orders"}, findings.Producer{Client: tx}, 0, shop),
			{Name: findings.StuckOffset, Group: "billing", Topic: "orders"},
			{Name: findings.MissingTopic, Severity: findings.Fact, Group: "lost", Topic: "odrers"},
			{Name: findings.DisconnectedMember, Severity: findings.Fact, Group: "billing"},
			{Name: findings.ProducerChurn, Topic: "bills"},
		},
	}
	const bills, churn = "biller>bills: 7 records", "bills: 2 partitions !producer-churn"
	orders := []string{"shop>orders: 9 records", "tx>orders: 1 record !open-transaction", "orders>billing: lag 3 !stuck-offset"}
	for focus, want := range map[*Part][]string{
		nil:                    slices.Concat([]string{bills}, orders, []string{churn, "lost: Stable, 1 member !missing-topic"}),
		{TopicKind, "orders"}:  orders,
		{GroupKind, "billing"}: orders,
		{ClientKind, "biller"}: {"biller@1>bills: 7 records", orders[2], churn, "orders: 1 partition !open-transaction"},
		{ClientKind, "shop"}:   {"shop@1>orders: 5 records", "shop@2>orders: 4 records", "orders: 1 partition !open-transaction"},
	} {
		if got := describe(g.Picture(focus, number)); !slices.Equal(got, want) {
			t.Errorf("focus %v:\n got %q\nwant %q", focus, got, want)
		}
	}
	g.Since = time.Unix(2, 0) // a broker has restarted after the first records of all writers but one
	g.Writers[4].First = time.Unix(3, 0)
	if got := describe(g.Picture(nil, number))[:2]; got[0] != bills || got[1] != "shop>orders: at least 9 records" {
		t.Errorf("after a restart, the arrows are %q", got)
	}
	g.IsPartial = true
	if got := describe(g.Picture(nil, number))[0]; got != "biller>bills: at least 7 records" {
		t.Errorf("a partial graph has %q", got)
	}
}

// Whatever the graph, a picture is small, accounts for what it omits, and has no overlapping texts.
func TestRandomGraphs(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.Get(t), 1))
	name := func(n int) string {
		i := r.IntN(n)
		return strings.Repeat([]string{"", "<a>&\"", "日本", "\u202e\x00\xff", "long"}[i%5], i%12) + fmt.Sprint(i)
	}
	for range 60 {
		g, size := &Graph{}, 1+r.IntN(1<<r.IntN(9))
		for i := range size {
			g.Topics = append(g.Topics, Topic{fmt.Sprint("t", i), 1})
		}
		ends := map[[3]string]bool{}
		for range r.IntN(4 * size) {
			w := writer(name(1+size/2), name(3), g.Topics[r.IntN(1+r.IntN(size))].Name, 1+r.Int64N(1e6))
			g.Writers, ends[[3]string{w.Topic, "client", w.ID}] = append(g.Writers, w), true
		}
		for i := range r.IntN(size + 1) {
			group := Group{Name: fmt.Sprint(name(60), "-", i), Lags: map[string]string{}}
			for range r.IntN(4) {
				topic := g.Topics[r.IntN(size)].Name
				group.Lags[topic], ends[[3]string{topic, "group", group.Name}] = "1", true
			}
			g.Groups = append(g.Groups, group)
		}
		troubled := g.Topics[size-1].Name
		g.Findings = []findings.Finding{{Name: findings.ProducerChurn, Topic: troubled}}
		p, omitted := g.Picture(nil, number), 0
		for end := range ends {
			if slices.Contains(p.Topics[:p.Shown], end[0]) {
				omitted++
			}
		}
		omitted -= len(p.arrows)
		for _, b := range p.boxes {
			n, _ := strconv.Atoi(strings.Split(b.remark, " ")[0])
			omitted -= n
		}
		if omitted != 0 || len(p.arrows) > 3*maxArrows || max(len(p.arrows), len(p.Rows)) != len(ends) {
			t.Fatalf("of %d arrows, %d are drawn, %d are listed, and %d are not mentioned", len(ends), len(p.arrows), len(p.Rows), omitted)
		}
		if len(p.Topics) != size || p.Topics[0] != troubled {
			t.Fatalf("the topics are %q", p.Topics)
		}
		checkSVG(t, p)
	}
}

func checkSVG(t *testing.T, p *Picture) {
	t.Helper()
	text, err := p.SVG(func(p Part) (string, string) { return "/" + p.Name, "/focus" })
	type rect struct {
		X      float64 `xml:"x,attr"`
		Y      float64 `xml:"y,attr"`
		Width  float64 `xml:"width,attr"`
		Height float64 `xml:"height,attr"`
	}
	var svg struct {
		Rects []rect `xml:"g>rect"`
	}
	if err == nil {
		err = xml.Unmarshal([]byte(text), &svg)
	}
	if err != nil || len(svg.Rects) != len(p.boxes)+len(p.arrows) || strings.ContainsAny(string(text), "\u202e\x00") {
		t.Fatalf("%v:\n%s", err, text)
	}
	for i, a := range svg.Rects {
		for _, b := range svg.Rects[:i] {
			if a.X < b.X+b.Width && b.X < a.X+a.Width && a.Y < b.Y+b.Height && b.Y < a.Y+a.Height {
				t.Fatalf("%v overlaps %v:\n%s", a, b, text)
			}
		}
	}
	columns := map[Kind]float64{}
	for i, b := range p.boxes {
		x := svg.Rects[len(p.arrows)+i].X
		if was, ok := columns[b.Kind]; ok && was != x {
			t.Fatalf("%s %q is not in its column:\n%s", b.Kind, b.Name, text)
		}
		columns[b.Kind] = x
	}
}
