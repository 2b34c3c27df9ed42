package console

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	compat "weir/compat-tests"
)

// startProvider starts a provider from npm on another site than the console, with a private CA. It
// returns the configs for a broker that accepts an audience, and those for the console.
func (s *site) startProvider(name, version, root, audience string) (broker, console []string) {
	if _, err := exec.LookPath("npm"); err != nil {
		s.Skip("npm is not installed")
	}
	text, err := os.ReadFile("testdata/provider.mjs")
	if err != nil {
		s.Fatal(err)
	}
	script, address := s.write("provider.mjs", string(text)), compat.FreeAddress(s)
	if out, err := exec.Command("npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", filepath.Dir(script),
		name+"@"+version).CombinedOutput(); err != nil {
		s.Fatalf("%v: %s", err, out)
	}
	_, port, _ := net.SplitHostPort(address)
	s.serve(address, exec.Command("node", script, name, port, s.keys.Server, root+"/login/oidc/callback"))
	issuer := "https://localhost:" + port
	return s.acceptTokens(issuer, issuer+"/jwks", audience), append(s.settings(), "console.oidc.issuer.url="+issuer,
		"console.oidc.client.id=weir", "console.oidc.ssl.truststore.location="+s.keys.CA)
}

func (s *site) acceptTokens(issuer, keys, audience string) []string {
	const listener, kafka = "listener.name.sasl_plaintext.oauthbearer.sasl.", "org.apache.kafka.common.security.oauthbearer."
	return []string{"sasl.enabled.mechanisms=PLAIN,OAUTHBEARER", "sasl.oauthbearer.jwks.endpoint.url=" + keys,
		"sasl.oauthbearer.expected.issuer=" + issuer, "sasl.oauthbearer.expected.audience=" + audience,
		listener + "server.callback.handler.class=" + kafka + "OAuthBearerValidatorCallbackHandler",
		listener + "jaas.config=" + kafka + `OAuthBearerLoginModule required ssl.truststore.type="PEM" ` +
			`ssl.truststore.location="` + s.keys.CA + `";`}
}

// A broker's console is a confidential client, and uses the access token.
func TestOIDCBehindProxy(t *testing.T) {
	s := newSite(t, "proxy_pass https://BACK;"+usualHeaders)
	tokens, console := s.startProvider("oidc-provider", "9.16.1", s.home, "kafka")
	broker := s.startBroker(slices.Concat(tokens, console, []string{"http.listeners=HTTPS://" + s.back,
		"console.oidc.client.secret=hush +/", "console.oidc.scopes=kafka", "console.oidc.parameters=resource=urn:kafka"})...)
	s.asAdmin(broker, "acls allow grace all --topic orders --host 127.0.0.1", "")
	s.visit("/create")
	s.everyLook("single sign-on")
	s.click(".login .button")
	s.sees("Cancel")
	s.click(`a[href$="/abort"]`)
	s.sees("The provider denied the login")
	s.click(".login .button")
	s.sees("Cancel")
	s.eval(`document.forms[0].login.value = document.forms[0].password.value = "grace"`)
	s.click("button")
	s.sees("Continue")
	s.click("button")
	s.work(broker, "grace")
}

// weir console for several clusters is a public client, and passes on the ID token.
func TestStandaloneOIDCBehindProxy(t *testing.T) {
	s := newSite(t, "proxy_pass https://BACK/;"+usualHeaders)
	tokens, console := s.startProvider("oauth2-mock-server", "8.2.3", s.home+"/clusters/a", "weir")
	broker := s.startBroker(tokens...)
	s.asAdmin(broker, "acls allow johndoe all --topic orders", "")
	cluster := "bootstrap-server: '" + broker + "', command-config: " + s.write("client.properties", "security.protocol=SASL_PLAINTEXT")
	s.serve(s.back, weir(t, "console", "--listen", "https://"+s.back,
		"--config", s.write("console.properties", append(console, "console.oidc.token=id")...),
		"--clusters", s.write("clusters.yaml", "clusters: [{name: a, "+cluster+"}, {name: b, "+cluster+"}]")))
	s.visit("/create")
	s.click(".login .button")
	s.work(broker, "johndoe")
}
