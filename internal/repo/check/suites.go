package main

import (
	"slices"
	"strings"
)

// coverage lists the suites of make soak that test more of a part of the tree than the merge gate does. Most suites
// reach the product through its binary, so imports do not show this. A path is a directory or the start of a name.
var coverage = []struct{ paths, suites string }{
	{"cmd/ services/ client/ schema/ security/ broker/brokertest/ broker/control/ broker/internal/remote/ proxy/file/", "race-short"},
	{"cmd/ services/ client/ broker/control/ config/", "promises"},
	{"cmd/weir/internal/commands/ client/", "agreement"},
	{"cmd/weir/internal/tools/", "commands"},
	{"cmd/weir/internal/container/ cmd/weir/internal/rpk/ deploy/image/ deploy/layout deploy/setup Dockerfile", "image compose typed"},
	{"cmd/weir/internal/cutover/ proxy/switch", "switching"},
	{"cmd/weir/internal/testrun/ cmd/weir/internal/exploration/ broker/explore/ broker/internal/request/api/hooks compat-tests/explore/", "explore"},
	{"services/console/", "console"},
	{"services/registry/ schema/", "registry"},
	{"services/ security/web/ internal/net/httpmemory/", "httpload"},
	{"proxy/", "proxied"},
	{"broker/brokertest/ docs/stack/go.md docs/reference/brokertest.md go.mod proxy/ services/registry/", "clients"},
	{"broker/brokertest/ broker/internal/remote/tier/s3/ security/kerberos/ go.mod", "lean"},
	{"broker/control/ broker/internal/request/stale/", "reset producers"},
	{"broker/datadir/ broker/internal/cluster/ broker/internal/node/ controller/ membership/", "virtual faults compose"},
	{"broker/internal/cluster/meeting/ internal/net/zookeeper/", "zookeeper"},
	{"broker/internal/coordinator/ broker/internal/replication/ wal/", "seeds virtual faults chaos"},
	{"broker/internal/request/api/ broker/internal/coordinator/ protocol/", "differential kafkatests kafkago sarama old roundtrip tools"},
	{"broker/internal/request/server/", "pipelined"},
	{"broker/internal/request/login/ security/", "secured"},
	{"broker/internal/request/observer/ internal/report/findings/", "findings"},
	{"broker/internal/remote/branch/ broker/internal/remote/source/", "branch"},
	{"broker/internal/remote/mirror/ broker/internal/remote/source/", "follow"},
	{"broker/internal/remote/kafkadata/", "export"},
	{"broker/internal/remote/tier/", "tiered"},
	{"broker/metrics/ deploy/grafana/", "prometheus"},
	{"protocol/ wal/", "fuzz arm64"},
	{"wal/ controller/raft/ internal/sys/ internal/net/socket/", "windows"},
	{"deploy/examples/", "compose"},
	{"deploy/helm/ deploy/kubernetes/", "kubernetes"},
	{"internal/repo/dist/ deploy/tag-release deploy/publish deploy/publish-npm .github/workflows/dist.yml docs/start/install.md docs/stack/ README.md go.mod", "install platforms"},
	{"testing/ docs/stack/ docs/coming-from/embedded-kafka.md", "readmes"},
	{"testing/java/", "spring"},
}

// touchedSuites returns the suites of make soak that cover a changed file, have changed, or import a changed package.
func (c *changes) touchedSuites() (suites []string) {
	for file := range c.files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		isStart := func(start string) bool { return strings.HasPrefix(file, start) }
		for _, row := range coverage {
			if slices.ContainsFunc(strings.Fields(row.paths), isStart) {
				suites = append(suites, strings.Fields(row.suites)...)
			}
		}
	}
	for _, p := range slices.Concat(c.packages, c.importers) {
		if p.suite() != "" && len(p.testFiles) > 0 {
			suites = append(suites, p.suite())
		}
	}
	slices.Sort(suites)
	return slices.Compact(suites)
}
