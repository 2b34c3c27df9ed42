package kubernetes

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"
)

const plainFile = "../../deploy/kubernetes/weir.yaml"

// manifest has the objects of one cluster.
type manifest struct {
	services  map[string]*corev1.Service
	budget    *policyv1.PodDisruptionBudget
	set       *appsv1.StatefulSet
	configMap corev1.ConfigMap
	job       batchv1.Job
	monitor   struct {
		Spec struct {
			Selector  metav1.LabelSelector
			Endpoints []struct {
				Port, Path, Scheme string
				TLSConfig          struct{ ServerName string }
			}
		}
	}
}

func readManifest(t testing.TB, file string) *manifest {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return decodeManifest(t, text)
}

// decodeManifest decodes YAML documents. A field that Kubernetes does not know is an error.
func decodeManifest(t testing.TB, text []byte) *manifest {
	t.Helper()
	m := &manifest{services: map[string]*corev1.Service{}}
	for i, document := range bytes.Split(text, []byte("\n---\n")) {
		if err := m.add(append(slices.Clip(document), '\n')); err != nil {
			t.Fatalf("document %d: %v", i+1, err)
		}
	}
	if m.budget == nil || m.set == nil {
		t.Fatal("the manifest has no PodDisruptionBudget or no StatefulSet")
	}
	return m
}

// add decodes one document.
func (m *manifest) add(document []byte) error {
	var kind struct {
		APIVersion string `json:"apiVersion"`
		Kind       string `json:"kind"`
	}
	if err := yaml.Unmarshal(document, &kind); err != nil {
		return err
	}
	switch kind.APIVersion + " " + kind.Kind {
	case "v1 Service":
		service := &corev1.Service{}
		err := yaml.UnmarshalStrict(document, service)
		m.services[service.Name] = service
		return err
	case "policy/v1 PodDisruptionBudget":
		m.budget = &policyv1.PodDisruptionBudget{}
		return yaml.UnmarshalStrict(document, m.budget)
	case "apps/v1 StatefulSet":
		m.set = &appsv1.StatefulSet{}
		return yaml.UnmarshalStrict(document, m.set)
	case "v1 ConfigMap":
		return yaml.UnmarshalStrict(document, &m.configMap)
	case "batch/v1 Job":
		return yaml.UnmarshalStrict(document, &m.job)
	case "monitoring.coreos.com/v1 ServiceMonitor":
		return yaml.Unmarshal(document, &m.monitor)
	}
	return fmt.Errorf("the test does not know the kind %s %s", kind.APIVersion, kind.Kind)
}

// bootstrapService returns the name of the service for clients.
func (m *manifest) bootstrapService() string {
	for name, service := range m.services {
		if service.Spec.ClusterIP != "None" && service.Spec.Type == "" {
			return name
		}
	}
	return ""
}

func TestManifest(t *testing.T) { readManifest(t, plainFile).checkReferences(t) }

// checkReferences checks the references between the objects, which Kubernetes does not check.
func (m *manifest) checkReferences(t *testing.T) {
	labels := m.set.Spec.Template.Labels
	selectors := map[string]map[string]string{
		"StatefulSet":         m.set.Spec.Selector.MatchLabels,
		"PodDisruptionBudget": m.budget.Spec.Selector.MatchLabels,
	}
	for name, service := range m.services {
		selectors["Service "+name] = service.Spec.Selector
	}
	for owner, selector := range selectors {
		if !maps.Equal(selector, labels) {
			t.Errorf("%s selects %v, but the pods have %v", owner, selector, labels)
		}
	}
	if headless := m.services[m.set.Spec.ServiceName]; headless == nil || headless.Spec.ClusterIP != "None" {
		t.Errorf("serviceName %q is not a headless service of the file", m.set.Spec.ServiceName)
	}

	broker := m.set.Spec.Template.Spec.Containers[0]
	ports := map[string]corev1.ContainerPort{}
	for _, port := range broker.Ports {
		ports[port.Name] = port
	}
	for name, service := range m.services {
		for _, port := range service.Spec.Ports {
			target, found := ports[port.TargetPort.StrVal]
			sameProtocol := port.Protocol == target.Protocol
			if !found || !sameProtocol || port.Port != target.ContainerPort {
				t.Errorf("port %s of service %s does not fit the container's ports", port.Name, name)
			}
		}
	}
	for _, probe := range []*corev1.Probe{broker.StartupProbe, broker.ReadinessProbe, broker.LivenessProbe} {
		port := probe.HTTPGet.Port
		if _, found := ports[port.StrVal]; port.Type != intstr.String || !found {
			t.Errorf("a probe uses the port %q, which the container does not have", port.String())
		}
	}
	isClaimed := func(mount corev1.VolumeMount) bool {
		return slices.ContainsFunc(m.set.Spec.VolumeClaimTemplates, func(claim corev1.PersistentVolumeClaim) bool {
			return claim.Name == mount.Name
		})
	}
	if len(broker.VolumeMounts) != 2 || !isClaimed(broker.VolumeMounts[0]) {
		t.Errorf("the container mounts %v, want the volumes of the claim and of maintenance mode", broker.VolumeMounts)
	}
}
