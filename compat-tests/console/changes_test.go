package console

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	compat "weir/compat-tests"
)

// changeTest has a browser, and a client that changes the cluster behind its back.
type changeTest struct {
	*browser
	address string
	kafka   *kgo.Client
	admin   *kadm.Client
}

func newChangeTest(t *testing.T, page, clients string) changeTest {
	c := connect(t, clients)
	return changeTest{open(t, page), clients, c, kadm.NewClient(c)}
}

// run runs a subtest in the same browser.
func (x changeTest) run(t *testing.T, name string, test func(changeTest)) {
	t.Run(name, func(t *testing.T) {
		b := *x.browser
		b.TB, x.browser = t, &b
		test(x)
	})
}

func (x changeTest) check(_ any, err error) {
	x.Helper()
	if err != nil {
		x.Fatal(err)
	}
}

// create creates a topic with the same number of records in each partition. They are an hour old.
func (x changeTest) create(topic string, partitions int32, records int) {
	x.Helper()
	x.check(x.admin.CreateTopic(x.ctx, partitions, 1, nil, topic))
	for p := range partitions {
		for range records {
			r := &kgo.Record{Topic: topic, Partition: p, Timestamp: time.Now().Add(-time.Hour)}
			x.check(x.kafka.ProduceSync(x.ctx, r).First())
		}
	}
}

func (x changeTest) commit(group, topic string, offset int64) {
	x.Helper()
	x.check(nil, x.admin.CommitAllOffsets(x.ctx, group, kadm.Offsets{topic: {0: {Topic: topic, At: offset}}}))
}

func (x changeTest) command(args ...string) {
	x.Helper()
	if out, err := weir(x.TB.(*testing.T), append(args, "-b", x.address)...).CombinedOutput(); err != nil {
		x.Fatalf("%v: %s", err, out)
	}
}

// seesInView waits until an error is on the screen.
func (b *browser) seesInView(text string) {
	b.Helper()
	b.sees(text)
	b.equals(`(r => r.top >= 0 && r.bottom <= innerHeight)(document.querySelector(".problem").getBoundingClientRect())`, "true")
}

func (b *browser) doesNotSee(text string) {
	b.Helper()
	if b.shows(text) {
		b.Errorf("the page shows %q:\n%s", text, b.eval("document.body.innerText"))
	}
}

func (b *browser) keepsInput(name, want string) {
	b.Helper()
	b.equals(`document.querySelector("main [name=`+name+`]:not([type=hidden])")?.value ?? "none"`, want)
}

func TestChangesOfOneBroker(t *testing.T) {
	page, clients := start(t, "super.users=User:ANONYMOUS", "http.authentication.listener.names=PLAINTEXT",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"schema.registry.listeners=http://127.0.0.1:0")
	x := newChangeTest(t, page, clients)
	x.run(t, "internal topic", changeTest.guardsOffsetsTopic)
	x.run(t, "schemas", changeTest.reportsSchemas)
	x.run(t, "quota and ACL", changeTest.acceptsPrintedQuota)
	x.create("wide", 60, 0)
	x.run(t, "errors in view", changeTest.showsErrors)
	x.run(t, "double click", changeTest.sendsOnce)
	x.withoutScripts()
	x.run(t, "errors in view without scripts", changeTest.showsErrors)
	x.run(t, "double click without scripts", changeTest.sendsOnce)
}

// The plans use only Kafka's protocol, so this test also passes with WEIR_COMPAT_KAFKA.
func TestPlansOfAnyCluster(t *testing.T) {
	broker := compat.Start(t)
	_, ready := begin(t, "console", "--bootstrap-server", broker.Addr, "--listen", "127.0.0.1:0")
	x := newChangeTest(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready), broker.Addr)
	x.run(t, "retention", changeTest.plansRetention)
	x.run(t, "default retention", changeTest.plansDefaultRetention)
	x.run(t, "outdated reset", changeTest.rejectsOutdatedReset)
	x.run(t, "skipped records", changeTest.countsSkipped)
	x.run(t, "group without commits", changeTest.resetsGroupWithoutCommits)
	x.run(t, "compacted topic", changeTest.keepsCompactedRecords)
}

func (x changeTest) guardsOffsetsTopic() {
	x.create("guarded", 1, 1)
	x.commit("guarded", "guarded", 1)
	x.visit("/topics/__consumer_offsets/partitions")
	x.fill("Add partitions", "partitions", "60")
	x.seesInView("No partition was added")
	x.visit("/topics/__consumer_offsets/delete")
	x.sees("Every group loses its offsets")
	x.visit("/topics/__consumer_offsets/settings?edit=cleanup.policy")
	x.fill("Change", "value", "delete")
	x.sees("Every group loses its offsets")
}

func (x changeTest) plansRetention() {
	x.create("kept", 2, 3)
	const form = "/topics/kept/settings?edit=retention.ms"
	x.visit(form)
	x.fill("Change", "value", "30")
	x.sees("older than 30 milliseconds")
	x.sees("up to 6 existing records")
	x.everyLook("retention")
	x.click("form.confirm a")
	x.sees("overrides no configs")
	x.fill("Change", "value", "14 days")
	x.sees("The config was changed.")
	x.visit(form)
	x.fill("Reset to default")
	x.sees("older than 7 days")
	x.command("configs", "kept", "retention.ms=30d")
	x.fill("Change the config")
	x.seesInView("nothing was changed")
	x.confirm("No existing record is affected yet.", "Change the config", "overrides no configs")
}

func (x changeTest) plansDefaultRetention() {
	x.create("inherits", 1, 4)
	const form = "/brokers/1?edit=log.retention.ms"
	x.visit(form)
	x.fill("Change", "value", "30m")
	x.sees("inherits\tup to 4")
	x.everyLook("default retention")
	x.visit(form)
	x.fill("Change", "value", "8d")
	x.sees("The config was changed.")
	x.visit(form)
	x.fill("Reset to default", "broker", "1")
	x.sees("Nothing was changed: the value is set for all brokers.")
}

func (x changeTest) rejectsOutdatedReset() {
	x.create("reset", 1, 3)
	x.commit("old", "reset", 1)
	x.visit("/group?id=old")
	x.fill("Preview", "to", "offset", "at", "3")
	x.sees("Reset to these offsets?")
	x.commit("old", "reset", 2)
	x.fill("Reset offsets")
	x.seesInView("committed offsets changed")
	x.keepsInput("at", "3")
	x.fill("Preview")
	x.sees("Reset to these offsets?")
	x.check(x.admin.DeleteGroup(x.ctx, "old"))
	x.fill("Reset offsets")
	x.sees("The group was deleted after the page was shown")
	x.visit("/group?id=old")
	x.sees("Group old does not exist.")
}

func (x changeTest) countsSkipped() {
	x.create("skipped", 2, 10)
	x.commit("skipping", "skipped", 1)
	x.command("topics", "trim", "skipped", "--before", "3")
	x.visit("/group?id=skipping")
	x.fill("Preview", "to", "end")
	x.sees("The group will skip up to 14 records.")
}

// join adds a member that commits nothing to a group.
func (x changeTest) join(group, topic string) (leave func()) {
	c, err := kgo.NewClient(kgo.SeedBrokers(x.address), kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.DisableAutoCommit())
	x.check(c, err)
	x.Cleanup(c.Close)
	x.until("the group has a member", func() bool { id, _ := c.GroupMetadata(); return id != "" })
	return c.LeaveGroup
}

func (x changeTest) resetsGroupWithoutCommits() {
	x.create("poisoned", 1, 3)
	x.join("failing", "poisoned")()
	x.visit("/group?id=failing")
	x.sees("The group has no active members.")
	x.equals(`document.querySelector(".tile strong").innerText`, "unknown")
	x.everyLook("group without commits")
	x.fill("Preview", "to", "offset", "at", "1", "topic", "poisoned")
	x.confirm("The group will skip up to 1 record.", "Reset offsets", "The offsets were reset.")
	x.equals(`document.querySelector(".tile strong").innerText`, "2")
}

func (x changeTest) keepsCompactedRecords() {
	x.command("topics", "create", "compacted")
	x.command("configs", "compacted", "cleanup.policy=compact")
	x.visit("/topics/compacted/empty")
	x.seesInView("its cleanup.policy is compact")
	x.doesNotSee("Preview")
}

func (x changeTest) reportsSchemas() {
	const address = "syntax = \"proto3\";\nmessage Address {\n    // in English\n    string city = 1;\n"
	x.visit("/subject/new")
	x.fill("Register", "subject", "address", "type", "PROTOBUF", "schema", address+"}")
	x.sees("The schema was registered.")
	const form = "/subject/new?name=address"
	x.visit(form)
	x.fill("Check", "schema", address+"    string zip = 2;\n}")
	x.sees("Changes from version 1")
	x.equals(`[...document.querySelectorAll("ins, del")].map(e => e.innerText).join()`, "+   string zip = 2;")
	x.fill("Register")
	x.sees("Version 2")
	x.visit(form)
	x.fill("Check", "schema", address+"}")
	x.sees("Version 1 already has this schema.")
	x.fill("Register")
	x.sees("Nothing was registered")
	x.sees("Delete version 1…")

	x.visit(form)
	x.fill("Register", "type", "AVRO", "schema", orderV1)
	x.sees("different schema type")
	x.doesNotSee("validateFields")
	x.visit("/subject?name=address")
	x.fill("Change", "level", "NONE")
	x.sees("The compatibility level was changed.")
	x.visit(form)
	x.fill("Check", "type", "AVRO", "schema", orderV1)
	x.sees("Its compatibility was not checked")

	x.visit("/subject/new")
	x.fill("Register", "subject", "order", "type", "PROTOBUF", "references", "a.proto = address 1",
		"schema", `syntax = "proto3"; import "a.proto"; message Order { Address to = 1; }`)
	x.sees("The schema was registered.")
	x.visit("/subject/delete?name=address")
	x.fill("Delete")
	x.seesInView("version 1 of subject order references it")
}

func (x changeTest) acceptsPrintedQuota() {
	x.visit("/quotas")
	x.fill("Set quota", "user", "ada", "value", "10MB")
	x.sees("The quota was set.")
	x.fill("Set quota", "user", "ada", "value", x.eval(`document.querySelector("[data-label=limit]").innerText`))
	x.sees("Nothing was changed")
	x.visit("/acls")
	x.equals(`(l => l.innerText.trim() + l.querySelectorAll(".sr").length)(document.querySelector("[name=name]").labels[0])`, "Resource name0")
}

func (x changeTest) showsErrors() {
	x.visit("/topics/wide/partitions")
	x.fill("Add partitions", "partitions", "60")
	x.seesInView("already has 60")

	group := fmt.Sprint("wide-", time.Now().UnixNano())
	x.commit(group, "wide", 0)
	for _, path := range []string{"/topics/wide/empty", "/group?id=" + group} {
		x.visit(path)
		x.fill("Preview", "to", "time", "at", "noon")
		x.seesInView("Enter a time in “Offset or time”")
		x.keepsInput("at", "noon")
	}
	x.keep("error of a wide group")
	x.fill("Preview", "to", "end")
	x.sees("Reset to these offsets?")
	x.join(group, "wide")
	x.fill("Reset offsets")
	x.seesInView("The group has active members, so nothing was changed.")
}

// sendsOnce produces through a proxy that holds back the response to the first click, until the second has arrived.
func (x changeTest) sendsOnce() {
	topic := fmt.Sprint("once-", time.Now().UnixNano())
	x.create(topic, 1, 0)
	console, err := url.Parse(x.home)
	x.check(console, err)
	var posts atomic.Int32
	proxy := httputil.NewSingleHostReverseProxy(console)
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) {}
	proxy.ModifyResponse = func(r *http.Response) error {
		if r.Request.Method == http.MethodPost && posts.Add(1) == 1 {
			<-r.Request.Context().Done()
		}
		return nil
	}
	slow := httptest.NewServer(proxy)
	defer slow.Close()
	defer slow.CloseClientConnections()
	x.do(chromedp.Navigate(slow.URL + "/topics/" + topic + "/produce"))
	x.do(chromedp.SetValue(chromedp.CSS(`[name=value]`), "paid"))
	x.clickTwice("Produce the record", func() bool { return posts.Load() == 1 })
	x.sees("The record was produced.")
	x.sees("carried out only once")
	ends, err := x.admin.ListEndOffsets(x.ctx, topic)
	if end := ends[topic][0].Offset; err != nil || end != 1 || posts.Load() != 2 {
		x.Errorf("%d requests have produced %d records, %v", posts.Load(), end, err)
	}
}

// clickTwice uses the mouse, because scripts of the test wait for a pending navigation.
func (b *browser) clickTwice(button string, isSent func() bool) {
	var left, top float64
	place := b.eval(fmt.Sprintf(`(e => { e.scrollIntoView(); const r = e.getBoundingClientRect(); return (r.left + 5) + " " + (r.top + 5) })(
		[...document.querySelectorAll("main button")].find(b => b.innerText === %q))`, button))
	if _, err := fmt.Sscan(place, &left, &top); err != nil {
		b.Fatal(err)
	}
	b.do(chromedp.MouseClickXY(left, top))
	b.until("the first click has arrived", isSent)
	b.do(chromedp.MouseClickXY(left, top))
}

func TestChangesOfACluster(t *testing.T) {
	first := compat.Start(t, "cluster.balance=off", "auto.leader.rebalance.enable=false")
	second := compat.Start(t, "node.id=2", "cluster.join="+first.Addr)
	third := compat.Start(t, "node.id=3", "cluster.join="+first.Addr)
	_, ready := begin(t, "console", "--bootstrap-server", first.Addr, "--listen", "127.0.0.1:0")
	x := newChangeTest(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready), first.Addr)
	x.visit("/brokers")
	x.sees("3 of 3")
	createOn(t, x.kafka, "orders", []int32{1})
	createOn(t, x.kafka, "led", []int32{1, 2})
	createOn(t, x.kafka, "single", []int32{3})

	x.run(t, "no broker", func(x changeTest) {
		x.visit("/move?topic=orders&edit=1")
		x.eval(`document.querySelectorAll("[name=broker]").forEach(e => { e.checked = false })`)
		x.fill("Preview")
		x.seesInView("Choose at least one target broker.")
		x.equals(`document.querySelectorAll("[name=broker]:checked").length`, "0")
	})
	x.run(t, "outdated move", func(x changeTest) {
		x.visit("/move?topic=orders&partition=0&broker=2")
		x.sees("1 partition will move")
		x.command("topics", "set-replicas", "3", "orders")
		x.fill("Reassign the partitions")
		x.seesInView("nothing was changed")
		x.visit("/topics/orders/partitions")
		x.equals(`document.querySelector("[data-label=replicas]").innerText.split(",").length`, "3")
	})
	x.run(t, "new leader", func(x changeTest) {
		x.visit("/move?topic=led&partition=0&broker=1&broker=2&leader=2")
		x.fill("Reassign the partitions")
		x.sees("were elected")
		x.visit("/topics/led/partitions")
		x.equals(`document.querySelector("[data-label=leader]").innerText`, "2")
	})
	third.Kill(t)
	x.run(t, "offline replica", func(x changeTest) {
		x.until("the replica is offline", func() bool {
			x.visit("/brokers/3/partitions")
			return strings.Contains(x.eval(`document.querySelector("[data-id=single-0]")?.innerText`), "offline, no leader")
		})
	})
	x.run(t, "retention of an offline partition", func(x changeTest) {
		x.visit("/topics/single/settings?edit=retention.ms")
		x.fill("Change", "value", "1h")
		x.sees("This deletes an unknown number of existing records")
	})
	x.run(t, "finished move", func(x changeTest) {
		x.check(x.admin.AlterPartitionAssignments(x.ctx, kadm.AlterPartitionAssignmentsReq{"led": {0: {2, 3}}}))
		x.visit("/brokers/cancel")
		x.sees("Stop reassigning 1 partition?")
		third.Restart(x)
		x.until("the move has finished", func() bool {
			running, err := x.admin.ListPartitionReassignments(x.ctx, kadm.TopicsSet{"led": {0: {}}})
			return err == nil && len(running) == 0
		})
		x.fill("Stop reassigning")
		x.sees("Nothing was cancelled")
	})
	x.run(t, "no quorum", func(x changeTest) {
		x.until("all brokers are voters", func() bool {
			x.visit("/brokers")
			return strings.Count(x.eval(`document.querySelector("tbody").innerText`), "voter") == 3
		})
		x.visit("/create")
		second.Kill(x)
		third.Kill(x)
		x.fill("Create", "name", "later")
		x.seesInView("the controllers may have no quorum")
		x.keepsInput("name", "later")
	})
}

// A user who may only read is offered no change. One with a permission is offered its changes.
func TestOffersFollowPermissions(t *testing.T) {
	page, clients := start(t, append([]string{"schema.registry.listeners=http://127.0.0.1:0"}, withLogin...)...)
	b := open(t, page)
	b.visit("/create")
	b.fill("Log in", "user", "admin", "password", "a")
	b.fill("Create", "name", "orders")
	b.sees("The topic was created.")
	b.visit("/topics/orders/produce")
	b.fill("Produce the record", "value", "tea")
	b.sees("The record was produced.")
	b.register("s", "AVRO", orderV1)
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	changeTest{browser: b, admin: kadm.NewClient(c)}.commit("g", "orders", 0)
	for _, rule := range [][3]string{{"read", "topic", "*"}, {"describe_configs", "topic", "*"}, {"describe", "cluster", ""},
		{"describe_configs", "cluster", ""}, {"describe", "group", "g"}, {"alter", "topic", "own"}} {
		b.visit("/acls")
		b.fill("Add", "principal", "ada", "operation", rule[0], "resource", rule[1], "name", rule[2])
		b.sees("The ACL was added.")
	}
	b.visit("/create")
	b.fill("Create", "name", "own")
	b.sees("The topic was created.")
	const offers = `[...document.querySelectorAll("main :is(form[method=post] button, td button.danger, #change button, a)")].filter(e => e.offsetParent &&
		(e.matches("button") || /…$|^New |^Skip|^Produce|^Change|dead letters/.test(e.innerText))).map(e => e.innerText).join()`
	paths := []string{"/", "/topics/orders", "/topics/orders/0/0", "/topics/orders/partitions", "/topics/orders/settings?edit=retention.ms",
		"/brokers", "/brokers/1?edit=log.retention.ms", "/brokers/1/partitions", "/schemas", "/subject?name=s", "/users", "/acls", "/quotas",
		"/group?id=g"}
	for _, path := range paths {
		if b.visit(path); b.eval(offers) == "" {
			t.Errorf("%s offers the administrator no change", path)
		}
	}
	b.click("header form button")
	b.fill("Log in", "user", "ada", "password", "b")
	b.sees("orders")
	for _, path := range paths {
		if b.visit(path); b.eval(offers) != "" || b.shows("The request failed") {
			t.Errorf("%s offers a reader %q:\n%s", path, b.eval(offers), b.eval("document.body.innerText"))
		}
	}
	b.visit("/topics/own/partitions")
	b.equals(offers, "Add partitions")
}
