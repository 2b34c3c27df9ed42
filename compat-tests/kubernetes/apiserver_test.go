package kubernetes

import (
	"encoding/json"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"

	compat "weir/compat-tests"
)

// controlPlane is Kubernetes without nodes, on the loopback interface. Its pods stay pending.
type controlPlane struct{ dir string }

func startControlPlane(t *testing.T) *controlPlane {
	need(t, "kubernetes-helm", "helm")
	need(t, "kubernetes-server", "kube-apiserver", "kube-controller-manager")
	need(t, "kubernetes-client", "kubectl")
	need(t, "etcd", "etcd")
	k := &controlPlane{dir: t.TempDir()}
	store, peer, port := "http://127.0.0.1:"+freePort(t), "http://127.0.0.1:"+freePort(t), freePort(t)
	_, certificate, key := newCertificate(t, "localhost")
	for name, text := range map[string]string{
		"tls.crt": certificate, "tls.key": key, "tokens": "test,test,1,system:masters\n",
		"kubeconfig": `{apiVersion: v1, kind: Config, current-context: test,
  clusters: [{name: test, cluster: {server: "https://127.0.0.1:` + port + `", tls-server-name: localhost, certificate-authority: tls.crt}}],
  users: [{name: test, user: {token: test}}],
  contexts: [{name: test, context: {cluster: test, user: test}}]}`,
	} {
		if err := os.WriteFile(filepath.Join(k.dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	k.serve(t, "etcd", "--data-dir=etcd", "--listen-client-urls="+store, "--advertise-client-urls="+store,
		"--listen-peer-urls="+peer, "--initial-advertise-peer-urls="+peer, "--initial-cluster=default="+peer)
	k.serve(t, "kube-apiserver", "--etcd-servers="+store, "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
		"--secure-port="+port, "--endpoint-reconciler-type=none", "--service-cluster-ip-range=198.18.0.0/24",
		"--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key", "--token-auth-file=tokens", "--authorization-mode=RBAC",
		"--service-account-issuer=test", "--service-account-key-file=tls.crt", "--service-account-signing-key-file=tls.key")
	await(t, func() error {
		_, err := k.try("", "kubectl", "get", "--raw=/readyz")
		return err
	})
	k.serve(t, "kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false",
		"--controllers=statefulset,job,serviceaccount")
	return k
}

func freePort(t testing.TB) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return fmt.Sprint(l.Addr().(*net.TCPAddr).Port)
}

// serve runs a program until the test ends.
func (k *controlPlane) serve(t *testing.T, program string, args ...string) {
	var log strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = k.dir, &log, compat.DieWithParent()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // fails only if the process has already ended
		_ = cmd.Wait()         // reports the kill
		if t.Failed() {
			t.Logf("end of the log of %s:\n%s", program, log.String()[max(0, log.Len()-1500):])
		}
	})
}

// try runs kubectl or helm, which know no other cluster than this one.
func (k *controlPlane) try(input string, command ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Env = []string{"HOME=" + k.dir, "KUBECONFIG=" + filepath.Join(k.dir, "kubeconfig")}
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%s", command, err, &stderr)
	}
	return string(out), err
}

// namespace creates a namespace with the strictest pod security standard, and returns a function
// that runs a command in it.
func (k *controlPlane) namespace(t *testing.T, name string) func(input string, command ...string) string {
	run := func(input string, command ...string) string {
		t.Helper()
		out, err := k.try(input, append(command, "--namespace="+name)...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	run(`{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "`+name+`",
		"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}`, "kubectl", "create", "--filename=-")
	return run
}

// list returns the objects of a kind.
func list[T any](t *testing.T, run func(string, ...string) string, kind string) []T {
	t.Helper()
	var all struct{ Items []T }
	if err := json.Unmarshal([]byte(run("", "kubectl", "get", kind, "--output=json")), &all); err != nil {
		t.Fatal(err)
	}
	return all.Items
}

// awaitPods waits until the controllers have created n pods, and checks that each service selects
// exactly the pods of one StatefulSet.
func awaitPods(t *testing.T, run func(string, ...string) string, n int) (pods []corev1.Pod) {
	t.Helper()
	await(t, func() error {
		if pods = list[corev1.Pod](t, run, "pods"); len(pods) != n {
			return fmt.Errorf("%d pods, want %d:\n%s", len(pods), n, run("", "kubectl", "get", "events"))
		}
		return nil
	})
	for _, service := range list[corev1.Service](t, run, "services") {
		owners := map[string]bool{}
		for _, p := range pods {
			if labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(p.Labels)) {
				owners[p.OwnerReferences[0].Name] = true
			}
		}
		if len(owners) != 1 {
			t.Errorf("service %s selects pods of %v", service.Name, owners)
		}
	}
	return pods
}

// monitorDefinition stands in for the Prometheus Operator's definition.
const monitorDefinition = `---
{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition,
  metadata: {name: servicemonitors.monitoring.coreos.com},
  spec: {group: monitoring.coreos.com, scope: Namespaced, names: {kind: ServiceMonitor, plural: servicemonitors},
    versions: [{name: v1, served: true, storage: true,
      schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`

func TestAPIServer(t *testing.T) {
	k := startControlPlane(t)
	for _, serverSide := range []string{"false", "true"} {
		t.Run("apply over the old file, server-side "+serverSide, func(t *testing.T) {
			run := k.namespace(t, "plain-"+serverSide)
			for _, file := range []string{oldFile, plainFile} {
				run("", "kubectl", "apply", "--server-side="+serverSide, "--filename", file)
				awaitPods(t, run, 3)
			}
			got := list[appsv1.StatefulSet](t, run, "statefulsets")[0].Spec.Template.Spec.Containers[0]
			want := readManifest(t, plainFile).set.Spec.Template.Spec.Containers[0]
			if len(got.Ports) != len(want.Ports) || len(got.Env) != len(want.Env) {
				t.Fatalf("the container is %+v, want %+v", got, want)
			}
			for i, v := range want.Env { // the order matters for $(NAME)
				if got.Env[i].Name != v.Name || got.Env[i].Value != v.Value {
					t.Errorf("variable %d is %v, want %v", i, got.Env[i], v)
				}
			}
			if services := list[corev1.Service](t, run, "services"); len(services) != 2 {
				t.Errorf("%d services, want the two old ones", len(services))
			}
		})
	}
	t.Run("upgrade from the first chart", k.testUpgrade)
	t.Run("unready pods", k.testUnready)
	t.Run("scale-down", k.testScaleDown)
	t.Run("pod values", k.testPodValues)
	t.Run("external services", k.testExternalServices)
	t.Run("growth", func(t *testing.T) {
		run := k.namespace(t, "growth")
		run("", "helm", "install", "weir", chartDir)
		before := awaitPods(t, run, 1)[0]
		run("", "helm", "upgrade", "weir", chartDir, "--set=replicaCount=3")
		after := awaitPods(t, run, 3)
		const revision = appsv1.StatefulSetRevisionLabel
		if after[0].UID != before.UID || after[2].Labels[revision] != before.Labels[revision] {
			t.Error("raising replicaCount has changed the pods' revision")
		}
	})
	t.Run("releases in one namespace", func(t *testing.T) {
		run := k.namespace(t, "releases")
		run(monitorDefinition, "kubectl", "create", "--filename=-")
		run("", "kubectl", "wait", "--for=condition=Established", "crd/servicemonitors.monitoring.coreos.com")
		long := strings.Repeat("a", 52) // Helm allows 53 characters
		releases := []string{long + "1", long + "2", "1.0", "1-0", "123"}
		for _, release := range releases {
			run(allFeatures, "helm", "install", release, chartDir, "--values=-")
		}
		awaitPods(t, run, 2*len(releases))
		run(strings.Replace(allFeatures, "racks: [a, b]", "rackLabel: topology.kubernetes.io/zone", 1),
			"helm", "upgrade", "123", chartDir, "--values=-", "--set=topics[0].name=payments,allowUnready=true")
	})
	t.Run("dependency", func(t *testing.T) {
		run := k.namespace(t, "dependency")
		run("", "helm", "install", "app", parentChart(t))
		for _, p := range awaitPods(t, run, 5) { // three brokers and two jobs
			want := "registry.example.com/weir"
			if strings.HasPrefix(p.Name, "app-eventbus-") {
				want += ":1.0"
			}
			if got := p.Spec.Containers[0].Image; got != want || fmt.Sprint(p.Spec.ImagePullSecrets) != "[{one} {two}]" {
				t.Errorf("%s has image %s and pull secrets %v", p.Name, got, p.Spec.ImagePullSecrets)
			}
		}
	})
}
