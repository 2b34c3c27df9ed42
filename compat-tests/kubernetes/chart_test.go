package kubernetes

import (
	"bytes"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const chartDir = "../../deploy/helm"

// firstChart is the chart's first release, as helm package wrote it.
const firstChart = "testdata/weir-0.1.0.tgz"

// allFeatures are values that enable every optional object and volume that firstChart also has.
const allFeatures = `
racks: [a, b]
tls: {enabled: true, existingSecret: certificate}
sasl: {enabled: true, existingSecret: passwords}
topics: [{name: orders}]
serviceMonitor: {enabled: true, interval: 15s, labels: {release: prometheus}}
storage: {size: 1.5Ti, className: fast}
`

// need skips the test unless the programs of a conda-forge package are installed.
func need(t testing.TB, condaPackage string, programs ...string) {
	t.Helper()
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("needs %s (conda-forge: %s)", program, condaPackage)
		}
	}
}

// template returns the output of helm template, or its error message.
func template(t testing.TB, chart, values string) ([]byte, error) {
	t.Helper()
	need(t, "kubernetes-helm", "helm")
	cmd := exec.Command("helm", "template", "events", chart, "--namespace", namespace, "--values", "-")
	cmd.Stdin = strings.NewReader(values)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return stderr.Bytes(), err
	}
	return out, nil
}

// render returns the objects of the release "events".
func render(t testing.TB, values string) *manifest {
	t.Helper()
	return renderChart(t, chartDir, values)
}

func renderChart(t testing.TB, chart, values string) *manifest {
	t.Helper()
	out, err := template(t, chart, values)
	if err != nil {
		t.Fatalf("helm template: %v\n%s", err, out)
	}
	return decodeManifest(t, out)
}

// parentChart writes a chart that has Weir's as the dependencies weir, eventBus and unused.
func parentChart(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "charts", "weir"), os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{
		"Chart.yaml": `{apiVersion: v2, name: app, version: 1.0.0, dependencies: [
  {name: weir, version: "*", condition: weir.enabled},
  {name: weir, version: "*", alias: eventBus, condition: eventBus.enabled},
  {name: weir, version: "*", alias: unused, condition: unused.enabled}]}`,
		"values.yaml": `
global: {imageRegistry: registry.example.com, imagePullSecrets: [one, {name: two}], ofTheParent: 1}
weir: {enabled: true, topics: [{name: orders}]}
eventBus: {enabled: true, replicaCount: 2, topics: [{name: orders}], image: {tag: "1.0"}}
unused: {enabled: false}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestGeneratedFile(t *testing.T) {
	need(t, "kubernetes-helm", "helm")
	want, err := exec.Command("../../deploy/kubernetes/generate").Output()
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(plainFile); err != nil || !bytes.Equal(got, want) {
		t.Errorf("deploy/kubernetes/weir.yaml is stale: run make kubernetes (%v)", err)
	}
}

func TestLostDataPolicy(t *testing.T) {
	for want, all := range map[string][]*manifest{
		"wait": {render(t, ""), readManifest(t, plainFile)},
		"continue": {render(t, "config: {lost.data.policy: continue}"),
			render(t, "extraEnv: [{name: WEIR_LOST_DATA_POLICY, value: continue}]")},
	} {
		for i, m := range all {
			var got []string
			for _, v := range m.set.Spec.Template.Spec.Containers[0].Env {
				if strings.HasSuffix(v.Name, "_LOST_DATA_POLICY") {
					got = append(got, v.Value)
				}
			}
			if len(got) != 1 || got[0] != want {
				t.Errorf("manifest %d has lost.data.policy=%q, want only %s", i, got, want)
			}
		}
	}
}

func TestBalanceMode(t *testing.T) {
	for want, all := range map[string][]*manifest{
		"auto": {render(t, "")},
		"off":  {readManifest(t, plainFile), render(t, "balance: off")}, // YAML reads this as false
	} {
		for _, m := range all {
			c := cluster{manifest: m, t: t}
			if got := c.variables("", m.set.Spec.Template.Spec.Containers[0])["WEIR_CLUSTER_BALANCE"]; got != want {
				t.Errorf("%s has cluster.balance=%s, want %s", m.set.Name, got, want)
			}
		}
	}
}

func TestTemplateIgnoresReplicaCount(t *testing.T) {
	for _, values := range []string{"", allFeatures} {
		one, many := render(t, values), render(t, values+"replicaCount: 12")
		if *one.set.Spec.Replicas != 1 || *many.set.Spec.Replicas != 12 {
			t.Errorf("%d and %d replicas, want 1 and 12", *one.set.Spec.Replicas, *many.set.Spec.Replicas)
		}
		many.set.Spec.Replicas = one.set.Spec.Replicas
		if !reflect.DeepEqual(one.set, many.set) || !reflect.DeepEqual(one.job, many.job) {
			t.Errorf("replicaCount changes more than the number of pods, with the values %q", values)
		}
	}
}

// With the brokers' resources, the job would need a node of its own, and would run again when they change.
func TestJobIgnoresBrokerResources(t *testing.T) {
	large := render(t, allFeatures+"resources: {requests: {memory: 32Gi}, limits: {memory: 32Gi}}")
	if !reflect.DeepEqual(large.job, render(t, allFeatures).job) {
		t.Errorf("the job has changed: %+v", large.job)
	}
}

// A changed job would run again, and create the topics that have been deleted since.
func TestJobOfFirstChart(t *testing.T) {
	for _, values := range []string{"topics: [{name: orders}]", allFeatures} {
		if got, want := render(t, values).job, renderChart(t, firstChart, values).job; !reflect.DeepEqual(got, want) {
			t.Errorf("the job is %+v, want %+v", got, want)
		}
	}
}

func TestListenersInExtraEnv(t *testing.T) {
	out, err := template(t, chartDir, "extraEnv: [{name: WEIR_LISTENERS, value: 'OWN://:9094'}]")
	if err != nil || bytes.Contains(out, []byte("FORWARDED")) {
		t.Errorf("error %v, want no additional listener:\n%s", err, out)
	}
}

func TestUsualSpellings(t *testing.T) {
	for values, want := range map[string]string{
		"racks: [1, 2, 3]":                         "racks=( '1' '2' '3' )",
		"image: {pullSecrets: [{name: registry}]}": `- name: "registry"`,
		"topics: [{name: orders, config: }]":       "--topic='orders'",
		"global:":                                  "StatefulSet",

		"config: {schema.registry.listeners: 'https://[::1]:8443'}": "containerPort: 8443",
		"external: {type: LoadBalancer, hosts: [a, '']}":            "events-weir-ext-1",

		"extraEnv: [{name: WEIR_SCHEMA_REGISTRY_LISTENERS, value: 'http://:8085'}]": "containerPort: 8085",
	} {
		if out, err := template(t, chartDir, values); err != nil || !bytes.Contains(out, []byte(want)) {
			t.Errorf("%s: error %v, want %q in:\n%.300s", values, err, want, out)
		}
	}
}

// TestServiceMonitor checks that each broker is scraped once, and that the job is not.
func TestServiceMonitor(t *testing.T) {
	m := render(t, "{serviceMonitor: {enabled: true}, topics: [{name: orders}]}")
	m.checkReferences(t)
	selector, err := metav1.LabelSelectorAsSelector(&m.monitor.Spec.Selector)
	if err != nil {
		t.Fatal(err)
	}
	var ports []string
	for _, service := range m.services {
		if selector.Matches(labels.Set(service.Labels)) {
			ports = append(ports, service.Spec.Ports[0].Name)
		}
	}
	if len(ports) != 1 || ports[0] != m.monitor.Spec.Endpoints[0].Port {
		t.Errorf("%+v selects the ports %v", m.monitor, ports)
	}
	if maps.Equal(m.job.Spec.Template.Labels, m.set.Spec.Template.Labels) {
		t.Error("the services select the job's pod")
	}
}

func TestBadValues(t *testing.T) {
	for values, want := range map[string]string{
		"replicas: 3":                                "replicas",
		"replicaCount: -1":                           "replicaCount",
		"replicaCount: 1.5":                          "replicaCount",
		"balance: always":                            "balance",
		"storage: {size: 10GB}":                      "size",
		"image: {tag: 1.10}":                         "tag",
		"tls: {enabled: true}":                       "needs tls.existingSecret",
		"tls: {http: true}":                          "needs tls.enabled",
		"sasl: {enabled: true}":                      "needs sasl.existingSecret",
		"topics: [{name: a b}]":                      "name",
		"topics: [{name: a, partitions: 0}]":         "partitions",
		"topics: [{name: a, replicas: 3}]":           "replicaCount is 1",
		"config: {log.dirs: /tmp}":                   "config.log.dirs conflicts",
		"config: {cluster.join: 'a:1'}":              "config.cluster.join conflicts",
		"config: {broker.rack: a}":                   "racks",
		"config: {num.partitions: [1]}":              "num.partitions",
		"config: {log.roll.ms: 9223372036854775807}": "put it in quotes",
		"{racks: [a], rackLabel: zone}":              "both set",
		"seedCount: 1":                               "seedCount",
		"seedCount: 3":                               "seedCount",
		"fullnameOverride: Weir":                     "fullnameOverride",
		"{serviceName: a, headlessServiceName: a}":   "must differ",

		"config: {listeners: 'A://:1'}":                 "use the value external",
		"maintenance: [1]":                              "numbered from 0",
		"podLabels: {app.kubernetes.io/name: a}":        "selects its pods",
		"serviceAccount: {annotations: {a: b}}":         "needs serviceAccount.create",
		"external: {type: Ingress}":                     "type",
		"external: {type: NodePort, hosts: ['a:1']}":    "hosts",
		"external: {type: NodePort, hosts: ['', a]}":    "empty entry",
		"external: {type: NodePort, sourceRanges: [a]}": "applies only",

		"{replicaCount: 2, external: {type: LoadBalancer, hosts: [a]}}":     "a different address",
		"{extraEnv: [{name: KAFKA_LISTENERS}], external: {type: NodePort}}": "conflicts with the listeners",

		"schemaRegistry: {port: 9092}":                                  "port for Kafka clients",
		"config: {schema.registry.listeners: 'http://:9094'}":           "already listens",
		"extraVolumes: [{name: data}]":                                  "the chart's volumes",
		secured + "extraVolumes: [{name: tls}]":                         "the chart's volumes",
		"extraVolumeMounts: [{name: a, mountPath: /mnt/shared/config}]": "maintenance mode writes",
	} {
		if out, err := template(t, chartDir, values); err == nil || !bytes.Contains(out, []byte(want)) {
			t.Errorf("%s: error %v, want one with %q:\n%.300s", values, err, want, out)
		}
	}
}
