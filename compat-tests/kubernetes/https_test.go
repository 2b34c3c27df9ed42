package kubernetes

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
)

// With tls.http, all HTTP ports have the chart's certificate and users.
func TestHTTPS(t *testing.T) {
	c := newCluster(t, render(t, `
replicaCount: 3
tls: {enabled: true, existingSecret: certificate, http: true}
sasl: {enabled: true, existingSecret: passwords}
serviceMonitor: {enabled: true}
`))
	config := c.createSecrets()
	config.Certificates = nil
	scrape := c.monitor.Spec.Endpoints[0]
	config.ServerName = scrape.TLSConfig.ServerName
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}}
	c.start(0, 1, 2)
	for _, p := range c.pods {
		c.awaitProbe(p, c.set.Spec.Template.Spec.Containers[0].LivenessProbe)
		for _, x := range []struct {
			method, target, user, body string
			want                       int
		}{
			{"GET", ":8092" + scrape.Path, "", "", http.StatusOK},
			// Two of the registries forward this to the third.
			{"POST", ":8081/subjects/" + p.name + "/versions", "admin", `{"schema": "\"int\""}`, http.StatusOK},
			{"GET", ":8081/subjects", "", "", http.StatusUnauthorized},
			{"GET", ":8082/topics", "admin", "", http.StatusOK},
			{"GET", ":8082/topics", "", "", http.StatusUnauthorized},
		} {
			await(t, func() error {
				request, err := http.NewRequest(x.method, scrape.Scheme+"://"+p.address.String()+x.target, strings.NewReader(x.body))
				if err != nil {
					return err
				}
				if x.body != "" {
					request.Header.Set("Content-Type", "application/json")
				}
				if x.user != "" {
					request.SetBasicAuth(x.user, awkward)
				}
				response, err := client.Do(request)
				if err != nil {
					return err
				}
				defer response.Body.Close()
				if response.StatusCode != x.want {
					text, _ := io.ReadAll(response.Body)
					return fmt.Errorf("%s, %+v: %s: %s", p.name, x, response.Status, text)
				}
				return nil
			})
		}
	}
	if open := c.exec(0, "find", "/mnt/client", "-type", "f", "-perm", "-o=r"); open != "" {
		t.Errorf("others can read the credentials in %s", open)
	}
}
