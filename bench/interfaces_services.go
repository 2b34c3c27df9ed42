package main

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
)

// serviceScenes has the administration of a cluster, the schema registry and the proxy.
func serviceScenes() []scene {
	kcatLists := prints("`kcat -L`", `topic "topic-`, kcatTool, "-L")
	topics, groups := prints("`topics`", "topic-", weirTool, "topics"), prints("`groups`", "group-", weirTool, "groups")
	return []scene{
		{0, "", startServer, []comparison{
			{mentions("`version`", "weir", func(t *trial, _ ...string) []string { return []string{t.binary, "version"} }),
				mentions("`kcat -V`", "Version", kcatTool, "-V")},
			{mentions("`topics`, empty broker", "0 topics", weirTool, "topics"), mentions("`kcat -L`", "1 brokers", kcatTool, "-L")},
		}},
		{500, "topics and groups", fillTopicsAndGroups, []comparison{
			{topics, kcatLists},
			{groups, kcatLists},
			{mentions("`doctor`", "No problem found", weirTool, "doctor"), kcatLists},
			{prints("`kafka-topics --describe`", "\tTopic: topic-", weirTool, "kafka-topics", "--describe"), topics},
			{prints("`kafka-consumer-groups --describe --all-groups`", "\ngroup-", weirTool,
				"kafka-consumer-groups", "--describe", "--all-groups"), groups},
			{lists("console: topics", "/", `<tr data-id="topic-`), topics},
			{lists("console: groups", "/groups", `<tr data-id="group-`), groups},
			{probe{name: "console: flow", run: func(t *trial) float64 {
				page, used := t.console("/flow")
				expectAny(page, "<title>group group-")
				return used
			}}, groups},
			{probe{name: "console: follow a key", run: func(t *trial) float64 {
				page, used := t.console("/flow/key?" + url.Values{"key": {string(t.orderRecords(1, "")[0].Key)}, "since": {""}}.Encode())
				expectAny(page, `<td class="n offset">`)
				return used
			}}, topics},
			{weir: probe{name: "`/metrics`", run: func(t *trial) float64 {
				page, used := t.console("/metrics")
				expectText(page, "\nkafka_consumergroup_lag{", t.n)
				return used
			}}},
			{weir: probe{name: "tests: summary", run: func(t *trial) float64 {
				return costOf(t.server.broker, func() { expectAny(t.post(t.server.urls.ControlURL+"/summary/get", object{}), "group-") })
			}}},
			{weir: probe{name: "tests: report", run: func(t *trial) float64 {
				return costOf(t.server.broker, func() { expectAny(t.post(t.server.urls.ControlURL+"/report/get", object{}), "group-") })
			}}},
			{weir: probe{name: "restart, and list all offsets", run: func(t *trial) float64 {
				return t.restart(func() { t.expectRecords(t.server.broker, t.n, numbered("topic-", t.n)...) })
			}}},
		}},
		registryScene(),
		proxyScene(),
	}
}

// mentions is a probe of a command that succeeds, and whose output contains part.
func mentions(name, part string, program tool, args ...string) probe {
	return probe{name: name, run: func(t *trial) float64 {
		output, used := t.run("", program(t, args...)...)
		expectAny(output, part)
		return used
	}}
}

// lists is a probe of a page of the console that has part once for each item, up to a limit.
func lists(name, path, part string) probe {
	const limit = 100
	return probe{name: name, run: func(t *trial) float64 {
		page, used := t.console(path)
		expectText(page, part, min(t.n, limit))
		return used
	}}
}

// fillTopicsAndGroups gives each topic one partition with a record, and a group with an offset.
func fillTopicsAndGroups(t *trial) {
	startServer(t)
	topics := numbered("topic-", t.n)
	t.create(t.server.broker, 1, topics...)
	t.send(t.server.broker, fullBatches, t.orderRecords(1, topics...))
	admin := t.admin(t.server.broker)
	for i, group := range numbered("group-", t.n) {
		t.commit(admin, group, topics[i], 1)
	}
}

func (t *trial) commit(admin *kadm.Client, group, topic string, offset int) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, int64(offset), -1)
	check(admin.CommitAllOffsets(t.ctx, group, offsets))
}

func registryScene() scene {
	const calls = 100
	// repeats is a probe of requests about different subjects, whose responses contain part.
	repeats := func(name, part string, call func(t *trial, subject string) []byte) comparison {
		return comparison{weir: probe{name: "registry: " + name + ", 100 times", run: func(t *trial) float64 {
			return costOf(t.server.broker, func() {
				for i := range calls {
					expectAny(call(t, fmt.Sprint("s", i*t.n/calls)), part)
				}
			})
		}}}
	}
	ask := func(t *trial, path, name string) []byte {
		return t.post(t.server.urls.SchemaRegistryURL+path, object{"schema": smallSchema(name)})
	}
	return scene{1000, "subjects", func(t *trial) {
		startServer(t)
		for _, subject := range numbered("s", t.n) {
			t.register(t.server, subject, "AVRO", smallSchema(subject))
		}
	}, []comparison{
		repeats("register", `"id":`, func(t *trial, _ string) []byte {
			subject := newName()
			return ask(t, "/subjects/"+subject+"/versions", subject)
		}),
		repeats("look up", `"version":1`, func(t *trial, subject string) []byte { return ask(t, "/subjects/"+subject, subject) }),
		repeats("check", `"is_compatible":true`, func(t *trial, subject string) []byte {
			return ask(t, "/compatibility/subjects/"+subject+"/versions/latest", subject)
		}),
		{weir: probe{name: "registry: restart, and list the subjects", run: func(t *trial) float64 {
			return t.restart(func() { expectText(t.get(t.server.urls.SchemaRegistryURL+"/subjects"), `"s`, t.n) })
		}}},
	}}
}

func proxyScene() scene {
	filter := func(name string, keys object) func(*trial) object {
		return func(*trial) object { return object{"filters": []object{{name: keys}}} }
	}
	topics := []string{"copy"}
	// An encrypted batch is larger, and must still fit the broker's message.max.bytes.
	plainBatches, zstdBatches := batching{"none", batchBytes / 2}, batching{"zstd", batchBytes / 2}
	mask := filter("mask", object{"secret": "the secret of the benchmark",
		"rules": []object{{"topics": topics, "remove": []string{"customer.city"}, "hash": []string{"customer.email"}}}})
	encrypt := func(t *trial) object {
		key := t.write("keys.txt", []byte("first "+base64.StdEncoding.EncodeToString(payload[:32])+"\n"))
		return filter("encrypt", object{"topics": topics, "readers": []string{"*"}, "key-file": key})(t)
	}
	plain, zstd := passes("the broker", traffic{how: plainBatches}), passes("the broker, zstd", traffic{how: zstdBatches})
	return scene{10_000, "records", startServer, []comparison{
		{passes("proxy", traffic{how: plainBatches, keys: func(*trial) object { return object{} }}), plain},
		{passes("proxy: single", traffic{how: plainBatches, keys: func(*trial) object { return object{"mode": "single"} }}), plain},
		{passes("proxy: tenant", traffic{how: plainBatches, keys: filter("tenant", object{"prefix": "a."})}), plain},
		{passes("proxy: audit", traffic{how: plainBatches, keys: func(t *trial) object {
			return filter("audit", object{"file": filepath.Join(t.dir, "audit.log")})(t)
		}}), plain},
		{passes("proxy: schemas", traffic{how: plainBatches, hasSchema: true, keys: func(t *trial) object {
			return filter("schemas", object{"registry": []string{t.server.urls.SchemaRegistryURL}, "topics": topics})(t)
		}}), plain},
		{passes("proxy: mask", traffic{how: plainBatches, keys: mask}), plain},
		{passes("proxy: mask, zstd", traffic{how: zstdBatches, keys: mask}), zstd},
		{passes("proxy: encrypt", traffic{how: plainBatches, keys: encrypt}), plain},
		{passes("proxy: encrypt, zstd", traffic{how: zstdBatches, keys: encrypt}), zstd},
	}}
}

// traffic is records that are produced and consumed again.
type traffic struct {
	how       batching
	hasSchema bool
	keys      func(*trial) object // of the proxy's cluster, or nil without a proxy
}

// passes is a probe of the server that the clients connect to: a proxy, or else the broker.
func passes(name string, load traffic) probe {
	return probe{name: name, run: func(t *trial) float64 {
		server, records := t.server.broker, t.orderRecords(t.n, "copy")
		if load.hasSchema {
			id := t.register(t.server, "copy-value", "JSON", orderSchemas["JSON"])
			for _, r := range records {
				r.Value = slices.Concat(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), r.Value)
			}
		}
		if load.keys != nil {
			server = t.startProxy(load.keys(t))
		}
		t.newTopic(server, "copy", 12)
		var output []byte
		used := costOf(server, func() {
			t.send(server, load.how, records)
			output, _ = t.run("", "kcat", "-q", "-b", server.addr(), "-C", "-e", "-t", "copy")
		})
		expectText(output, orderField, t.n)
		return used
	}}
}

// startProxy starts a proxy for the scene's broker, with more keys for its cluster.
func (t *trial) startProxy(cluster object) *broker {
	proxy := t.placeServer("proxy")
	must(freePort()) // the proxy uses the ports after its own for the brokers
	cluster["upstream"], cluster["listen"] = []string{t.server.addr()}, proxy.addr()
	proxy.args = []string{t.binary, "proxy", t.write("proxy.yaml", must(json.Marshal(object{"clusters": []object{cluster}})))}
	check(proxy.start())
	check(awaitReady(proxy, "", 0))
	return proxy
}
