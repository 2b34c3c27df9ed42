// Package kubernetes tests the chart in deploy/helm and deploy/kubernetes/weir.yaml without a
// Kubernetes cluster. It decodes the objects with Kubernetes' own types, applies them to an API
// server without nodes, and runs their pods as processes in network namespaces.
//
// Start with TestRollingRestart in rollout_test.go. pod_test.go starts a pod as the kubelet does,
// and dns_test.go resolves the names of services. release_test.go upgrades releases, and
// access_linux_test.go connects from outside. Only root can create the namespaces. Tests skip
// without helm, or without the programs in apiserver_test.go.
package kubernetes
