package kubernetes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// release is a Helm release called weir, in its own namespace.
type release struct {
	t         *testing.T
	k         *controlPlane
	namespace string
	run       func(input string, command ...string) string
	notes     string
}

func (k *controlPlane) install(t *testing.T, namespace, chart, values string) *release {
	t.Helper()
	r := &release{t: t, k: k, namespace: namespace, run: k.namespace(t, namespace)}
	r.notes = r.run(values, "helm", "install", "weir", chart, "--values=-")
	return r
}

// upgrade upgrades to the current chart, and returns the notes.
func (r *release) upgrade(flags string) string {
	r.t.Helper()
	return r.run("", strings.Fields("helm upgrade weir "+chartDir+" "+flags)...)
}

// reject checks that an upgrade fails with a message, and returns the flags with the advised override.
func (r *release) reject(flags, want string) string {
	r.t.Helper()
	_, err := r.k.try("", strings.Fields("helm upgrade weir "+chartDir+" -n "+r.namespace+" "+flags)...)
	if err == nil || !strings.Contains(err.Error(), want) {
		r.t.Fatalf("helm upgrade %s: error %v, want %q", flags, err, want)
	}
	return flags + " " + regexp.MustCompile(`--set allow\w+=\d+`).FindString(err.Error())
}

// setReady reports the state of pods as a kubelet does.
func (r *release) setReady(status corev1.ConditionStatus, ordinals ...int) {
	r.t.Helper()
	for _, n := range ordinals {
		r.run("", "kubectl", "patch", fmt.Sprint("pod/weir-", n), "--subresource=status",
			fmt.Sprintf(`--patch={"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": %q}]}}`, status))
	}
}

func (r *release) set() appsv1.StatefulSet {
	r.t.Helper()
	return list[appsv1.StatefulSet](r.t, r.run, "statefulsets")[0]
}

// awaitUpdated waits until a pod has the current template.
func (r *release) awaitUpdated(ordinal int) {
	r.t.Helper()
	await(r.t, func() error {
		set := r.set()
		for _, p := range list[corev1.Pod](r.t, r.run, "pods") {
			if p.Name == fmt.Sprint("weir-", ordinal) && set.Status.ObservedGeneration == set.Generation &&
				p.Labels[appsv1.StatefulSetRevisionLabel] == set.Status.UpdateRevision {
				return nil
			}
		}
		return fmt.Errorf("pod %d is not updated: %+v", ordinal, set.Status)
	})
}

func wantText(t testing.TB, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("no %q in:\n%s", part, text)
		}
	}
}

func (k *controlPlane) testUpgrade(t *testing.T) {
	for name, tc := range map[string]struct{ values, flags string }{
		"same":    {"", "--set=replicaCount=3"},
		"reused":  {"", "--reuse-values"}, // this ignores the defaults of new values
		"seeds":   {"seedCount: 3", "--reuse-values --set=external.type=NodePort"},
		"secured": {"tls: {enabled: true, existingSecret: a}\nsasl: {enabled: true, existingSecret: b}", "--reuse-values"},
	} {
		r := k.install(t, "upgrade-"+name, firstChart, "replicaCount: 3\n"+tc.values)
		awaitPods(t, r.run, 3)
		before := r.set()
		r.reject("--set=image.tag=v3", "from 3 to 1")
		r.reject(tc.flags, "(weir-0, weir-1, weir-2)")
		r.setReady(corev1.ConditionTrue, 0, 1, 2)
		wantText(t, r.upgrade(tc.flags), "localhost:9094", "port-forward pod/weir-2 9096:9094")
		for n := 2; n >= 0; n-- {
			r.awaitUpdated(n)
			r.setReady(corev1.ConditionTrue, n)
		}
		after := r.set()
		if after.UID != before.UID || len(list[corev1.PersistentVolumeClaim](t, r.run, "pvc")) != 3 {
			t.Errorf("%s: the StatefulSet or its claims were replaced", name)
		}
		wantText(t, fmt.Sprint(after.Spec.Template.Spec.Containers[0].Ports), "9093 TCP", "9093 UDP", "8081 TCP")
		if got, want := render(t, "").set.Spec.VolumeClaimTemplates[0].TypeMeta, after.Spec.VolumeClaimTemplates[0].TypeMeta; got != want {
			t.Errorf("the chart's claim has %v, and the API server's %v", got, want)
		}
		r.run("", "helm", "rollback", "weir")
	}
}

func (k *controlPlane) testUnready(t *testing.T) {
	r := k.install(t, "unready", firstChart, "replicaCount: 3")
	awaitPods(t, r.run, 3)
	const restart = "delete pod weir-0 weir-1 weir-2"
	wantText(t, r.upgrade("--reuse-values --set=maintenance=true"), restart, "weir check /data")
	r.awaitUpdated(2)
	r.run("", strings.Fields("kubectl "+restart)...)
	r.awaitUpdated(0)
	wantText(t, r.upgrade("--reuse-values --set=maintenance=false,image.tag=v1"), restart)
	r.awaitUpdated(2)
	r.run("", strings.Fields("kubectl "+restart)...)
	awaitPods(t, r.run, 3)

	r.setReady(corev1.ConditionFalse, 0)
	r.setReady(corev1.ConditionTrue, 1, 2)
	wantText(t, r.upgrade("--reuse-values --set=maintenance={1}"), "wait until the other pods", "delete pod weir-1\n")
	wantText(t, r.upgrade("--reuse-values --set=maintenance={0}"), "delete pod weir-1\n\nTo keep the cluster", "delete pod weir-0\n")
	r.reject("--reuse-values --set=maintenance=false,image.tag=v2", "end maintenance mode in a separate upgrade")
	wantText(t, r.upgrade("--reuse-values --set=maintenance=false"), "delete pod weir-0\n")
	r.reject("--reuse-values --set=image.tag=v2", "their fix, use updateStrategy.type=OnDelete")
	r.upgrade(r.reject("--reuse-values --set=image.tag=v2", "not ready (weir-0)"))
	r.reject("--reuse-values --set=image.tag=v3", "not ready (weir-0") // the override has expired
	if notes := r.upgrade("--reuse-values --set=image.tag=v3,updateStrategy.type=OnDelete"); strings.Contains(notes, "rollout status") {
		t.Errorf("the notes advise a command that fails with OnDelete:\n%s", notes)
	}
	r.reject("--reuse-values --set=updateStrategy.type=RollingUpdate", "not ready (weir-0")
	r.upgrade("--reuse-values --set=updateStrategy.type=RollingUpdate,allowUnready=true")
}

func (k *controlPlane) testScaleDown(t *testing.T) {
	r := k.install(t, "scale-down", chartDir, "{replicaCount: 4, fullnameOverride: events}")
	r.reject("--set=replicaCount=4", "replace events with the empty cluster weir")
	r.upgrade(r.reject("--reuse-values --set=replicaCount=3", "from 4 to 3"))
	r.reject("--reuse-values --set=replicaCount=2", "from 3 to 2") // the override has expired

	// This upgrade changes the ConfigMap, but not the StatefulSet.
	r.reject("--reuse-values --set=replicaCount=1,maintenance=true,storage.size=1Gi", "Forbidden")
	r.reject("--reuse-values --set=replicaCount=1", "from 3 to 1")

	r.upgrade("--reuse-values --set=replicaCount=1,maintenance=true")
	r.reject("--reuse-values --set=maintenance=false", "from 3 to 1")
	r.upgrade("--reuse-values --set=replicaCount=3,maintenance=false")

	r.upgrade(r.reject("--reuse-values --set=replicaCount=0", "from 3 to 0"))
	r.upgrade("--reuse-values")
	r.reject("--reuse-values --set=replicaCount=1", "from 3 to 1")
	r.upgrade("--reuse-values --set=replicaCount=3")
	awaitPods(t, r.run, 3)
}

func (k *controlPlane) testPodValues(t *testing.T) {
	if _, err := k.try("", "kubectl", "create", "priorityclass", "high", "--value=1000"); err != nil {
		t.Fatal(err)
	}
	r := k.install(t, "pod-values", chartDir, `
serviceAccount: {create: true, annotations: {role: tiering}}
extraVolumes: [{name: keytab, secret: {secretName: kerberos}}]
extraVolumeMounts: [{name: keytab, mountPath: /mnt/keytab}]
podLabels: {team: "1"}
priorityClassName: high
updateStrategy: {rollingUpdate: {partition: 2}}
schemaRegistry: {port: 80}
openShift: true
topics: [{name: orders}]`)
	for _, p := range awaitPods(t, r.run, 2) {
		s := p.Spec.SecurityContext
		if p.Spec.ServiceAccountName != "weir" || *p.Spec.Priority != 1000 || s.RunAsUser != nil || s.RunAsGroup != nil || s.FSGroup != nil {
			t.Errorf("%s has %+v", p.Name, p.Spec)
		}
	}
	wantText(t, r.run("", "kubectl", "get", "pod/weir-0", "sa/weir", "sts/weir", "service/weir", "--output=yaml"),
		"role: tiering", "secretName: kerberos", "mountPath: /mnt/keytab", `team: "1"`, "partition: 2", "port: 80\n")
}

func (k *controlPlane) testExternalServices(t *testing.T) {
	r := k.install(t, "external", chartDir, `
replicaCount: 2
allowUnready: true
external: {type: NodePort, firstNodePort: 30010}
extraEnv: [{name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}]`)
	awaitPods(t, r.run, 2)
	second := func() string { return r.run("", "kubectl", "get", "service/weir-ext-1", "--output=yaml") }
	wantText(t, r.notes, "NODE_IP:30011", "WARNING")
	wantText(t, second(), "nodePort: 30011", "pod-name: weir-1", "publishNotReadyAddresses: true")
	wantText(t, r.upgrade("--reuse-values --set=external.type=LoadBalancer"), "get service weir-ext-0 weir-ext-1")
	wantText(t, r.upgrade("--reuse-values --set=external.hosts={b%d.test},external.annotations.dns=b%d.test,"+
		"external.sourceRanges={192.0.2.0/24}"), "b1.test:9095")
	wantText(t, second(), "type: LoadBalancer", "dns: b1.test", "192.0.2.0/24")

	notes := r.upgrade(`--reuse-values --set=tls.enabled=true,tls.existingSecret=a,config.listener\.name\.client\.ssl\.client\.auth=required`)
	if strings.Contains(notes, "WARNING") {
		t.Errorf("the notes warn although clients need certificates:\n%s", notes)
	}
	wantText(t, r.upgrade(`--reuse-values --set=config.ssl\.client\.auth=required,config.listener\.name\.external\.ssl\.client\.auth=none`), "WARNING")
}
