package console

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	compat "weir/compat-tests"
)

// The plans use only Kafka's protocol, so this test also passes with WEIR_COMPAT_KAFKA.
func TestPlansStateTheirEffects(t *testing.T) {
	broker := compat.Start(t)
	_, ready := begin(t, "console", "--bootstrap-server", broker.Addr, "--listen", "127.0.0.1:0")
	x := newChangeTest(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready), broker.Addr)
	x.run(t, "share group", changeTest.plansShareReset)
	x.run(t, "duration", changeTest.plansExactDuration)
	x.run(t, "time", changeTest.plansWithTime)
	x.run(t, "empty value", changeTest.rejectsEmptyConfig)
	x.run(t, "back", changeTest.sendsAgainAfterBack)
	x.withoutScripts()
	x.run(t, "back without scripts", changeTest.reportsRepeatedForm)
}

// acceptShared joins a share group, accepts the records that accepts selects, and leaves after the offset last.
func (x changeTest) acceptShared(group, topic string, last int64, accepts func(offset int64) bool) {
	c, err := kgo.NewClient(kgo.SeedBrokers(x.address), kgo.ShareGroup(group), kgo.ConsumeTopics(topic))
	x.check(c, err)
	defer c.Close()
	for seen := int64(-1); seen < last; {
		fetches := c.PollFetches(x.ctx)
		x.check(nil, x.ctx.Err())
		for _, r := range fetches.Records() {
			if seen = max(seen, r.Offset); accepts(r.Offset) {
				c.MarkAcks(kgo.AckAccept, r)
			} else {
				c.MarkAcks(kgo.AckRelease, r)
			}
		}
	}
	x.check(nil, c.FlushAcks(x.ctx))
}

func (x changeTest) plansShareReset() {
	x.create("jobs", 1, 10)
	x.check((&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}).RequestWith(x.ctx, x.kafka))
	x.acceptShared("workers", "jobs", 9, func(offset int64) bool { return offset >= 3 })
	const lag = `document.querySelector(".tile strong").innerText`
	x.visit("/group?id=workers")
	x.sees("The group has no active members.")
	x.equals(lag, "3")
	x.doesNotSee("Skip one offset")
	x.fill("Preview", "to", "offset", "at", "1")
	x.sees("The group will read up to 7 records again.")
	x.sees("The group will skip up to 1 record.")
	x.everyLook("share reset")

	x.acceptShared("workers", "jobs", 2, func(offset int64) bool { return offset == 2 })
	x.fill("Reset offsets")
	x.seesInView("nothing was changed")
	x.fill("Preview", "to", "start")
	x.confirm("The group will read up to 8 records again.", "Reset offsets", "The offsets were reset.")
	x.equals(lag, "10")
	for _, path := range []string{"/group/delete?id=workers", "/group/delete?id=workers&offsets-of=jobs"} {
		x.visit(path)
		x.sees("where share.auto.offset.reset says")
	}
}

func (x changeTest) plansExactDuration() {
	x.create("exact", 1, 0)
	x.visit("/topics/exact/settings?edit=retention.ms")
	x.fill("Change", "value", "47h")
	x.sees("older than 1 day 23 hours.")
}

func (x changeTest) plansWithTime() {
	x.create("timed", 1, 2)
	x.commit("timed", "timed", 1)
	const shown = `document.querySelector("main time")?.dateTime.slice(0, 16) ?? "none"`
	x.visit("/group?id=timed")
	x.fill("Preview", "to", "time", "at", "2020-01-31 14:30+02:00")
	x.sees("Reset to these offsets?")
	x.equals(shown, "2020-01-31T12:30")
	x.visit("/topics/timed/empty")
	x.fill("Preview", "to", "time", "at", "10m")
	x.sees("This deletes up to 2 records.")
	x.equals(`Date.parse(document.querySelector("main time")?.dateTime) <= Date.now() - 600_000`, "true")
	x.everyLook("delete by time")
}

func (x changeTest) rejectsEmptyConfig() {
	x.create("blank", 1, 0)
	x.visit("/topics/blank/settings?edit=cleanup.policy")
	x.fill("Change", "value", " ")
	x.seesInView("choose “Reset to default”")
	x.sees("overrides no configs")
	x.fill("Change", "value", `""`)
	x.sees("cleanup.policy\tempty")
}

// resendAfterBack sets a retention to 30 days, to 60 and to 30 again, all from one page that the browser restores.
func (x changeTest) resendAfterBack(topic string) {
	x.create(topic, 1, 0)
	x.visit("/topics/" + topic + "/settings?edit=retention.ms")
	x.eval(`window.isRestored = true`)
	send := func(days string) { // chromedp finds no elements in a restored page
		x.eval(`document.querySelector("[name=value]").value = "` + days + `"`)
		x.fill("Change")
	}
	for _, days := range []string{"30 days", "60 days"} {
		send(days)
		x.sees(days + "\ttopic config")
		x.eval(`history.back()`)
		x.sees("Reset to default")
		x.equals(`window.isRestored ?? false`, "true")
	}
	send("30 days")
}

func (x changeTest) sendsAgainAfterBack() {
	x.resendAfterBack("again")
	x.confirm("older than 30 days", "Change the config", "30 days\ttopic config")
	x.doesNotSee("sent twice")
}

func (x changeTest) reportsRepeatedForm() {
	x.resendAfterBack("repeated")
	x.sees("nothing was done the second time")
	x.sees("60 days\ttopic config")
	x.equals(`document.querySelector(".done").innerText.startsWith("This form was sent twice")`, "true")
	x.everyLook("sent twice")
}

func TestPlansThatRiskRecords(t *testing.T) {
	first := compat.Start(t, "cluster.balance=off")
	compat.Start(t, "node.id=2", "cluster.join="+first.Addr)
	third := compat.Start(t, "node.id=3", "cluster.join="+first.Addr)
	_, ready := begin(t, "console", "--bootstrap-server", first.Addr, "--listen", "127.0.0.1:0")
	x := newChangeTest(t, regexp.MustCompile(`http://\S+[0-9]`).FindString(ready), first.Addr)
	x.visit("/brokers")
	x.sees("3 of 3")
	createOn(t, x.kafka, "orders", []int32{1, 2, 3})
	createOn(t, x.kafka, "risky", []int32{1}, []int32{3})

	x.run(t, "fewer replicas", func(x changeTest) {
		x.visit("/move?topic=orders&replicas=1")
		x.sees("lowers the replication factor of 1 partition to 1, which reduces redundancy")
	})
	x.run(t, "too few replicas", func(x changeTest) {
		x.command("configs", "orders", "min.insync.replicas=2")
		x.until("the plan is rejected", func() bool {
			x.visit("/move?topic=orders&replicas=1")
			return x.shows("The replicas cannot change")
		})
		x.sees("min.insync.replicas=1\nWrites")
	})
	x.run(t, "unclean election", func(x changeTest) {
		const edit = "?edit=unclean.leader.election.enable"
		x.visit("/topics/risky/settings" + edit)
		x.fill("Change", "value", "true")
		x.sees("No affected partition is offline now.")
		third.Kill(x)
		x.until("the partition is offline", func() bool {
			m, err := x.admin.Metadata(x.ctx, "risky")
			return err == nil && m.Topics["risky"].Partitions[1].Leader < 0
		})
		x.fill("Change the config")
		x.seesInView("nothing was changed")
		x.sees("offline now, and can lose acknowledged records immediately: risky-1.")
		x.everyLook("unclean election")
		x.visit("/brokers/1" + edit)
		x.fill("Change", "value", "true")
		x.confirm("immediately: risky-1.", "Change the config", "The config was changed.")
	})
}

func TestChangesOfARestrictedUser(t *testing.T) {
	page, clients := start(t, withLogin...)
	c, err := kgo.NewClient(kgo.SeedBrokers(clients), kgo.SASL(plain.Auth{User: "admin", Pass: "a"}.AsMechanism()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	x := changeTest{open(t, page), clients, c, kadm.NewClient(c)}
	x.check(x.admin.CreateTopic(x.ctx, 1, 1, nil, "orders"))
	x.check(c.ProduceSync(x.ctx, &kgo.Record{Topic: "orders"}).First())
	allow := func(resource *kadm.ACLBuilder, operations ...kadm.ACLOperation) {
		x.check(x.admin.CreateACLs(x.ctx, resource.ResourcePatternType(kadm.ACLPatternLiteral).Allow("User:ada").
			Operations(operations...)))
	}
	allow(kadm.NewACLs().Topics("orders"), kadm.OpRead, kadm.OpWrite, kadm.OpAlterConfigs)
	x.visit("/topics/orders")
	x.fill("Log in", "user", "ada", "password", "b")
	x.sees("Usage")

	offers := func(x changeTest, want string) {
		x.Helper()
		x.visit("/topics/orders")
		x.equals(`[...document.querySelectorAll("main a.danger")].filter(e => e.offsetParent).map(e => e.innerText).join()`, want)
	}
	x.run(t, "offers", func(x changeTest) {
		offers(x, "")
		allow(kadm.NewACLs().Clusters(), kadm.OpAlter)
		offers(x, "")
	})
	x.run(t, "plans", func(x changeTest) {
		for _, path := range []string{"/topics/orders/delete", "/topics/orders/empty?to=end"} {
			x.visit(path)
			x.sees("Your user lacks Delete on the topic.")
			x.equals(`document.querySelectorAll("form.confirm").length`, "0")
		}
	})
	x.run(t, "Delete on the cluster", func(x changeTest) {
		allow(kadm.NewACLs().Clusters(), kadm.OpDelete)
		offers(x, "Delete this topic…")
	})
	x.run(t, "ended session", func(x changeTest) {
		const unsent = "Your form was not carried out"
		x.visit("/topics/orders/settings?edit=retention.ms")
		x.eval(`window.isOut = false; fetch("/logout", {method: "POST"}).then(() => { isOut = true }); 0`)
		x.equals(`isOut`, "true")
		x.fill("Change", "value", "30d")
		x.sees(unsent)
		x.everyLook("unsent form")
		x.visit("/login")
		x.fill("Log in", "user", "ada", "password", "wrong")
		x.sees("wrong user name or password")
		x.doesNotSee(unsent)
	})
}
