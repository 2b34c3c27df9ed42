package console

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"weir/broker/brokertest"
	"weir/client"
	"weir/security/securitytest"
	"weir/security/web"
)

// logIn sends the login form in a new browser, and returns the next page.
func (s *setup) logIn(kind string, form io.Reader) string {
	resp := must((&http.Client{Jar: must(cookiejar.New(nil))}).Post(s.url+"/login", kind, form))
	defer resp.Body.Close()
	return string(must(io.ReadAll(resp.Body)))
}

// A pasted token reaches the brokers and, with RegistryLogin, the schema registry.
func TestPastedToken(t *testing.T) {
	const listener, kafka = "listener.name.sasl_plaintext.oauthbearer.sasl.", "org.apache.kafka.common.security.oauthbearer."
	issuer := securitytest.NewIssuer(t, "weir", "hush")
	b := brokertest.Start(t, brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0,PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("sasl.enabled.mechanisms", "OAUTHBEARER"), brokertest.Set("sasl.oauthbearer.expected.audience", "kafka"),
		brokertest.Set("sasl.oauthbearer.expected.issuer", issuer.URL),
		brokertest.Set("sasl.oauthbearer.jwks.endpoint.url", issuer.KeysURL()),
		brokertest.Set(listener+"server.callback.handler.class", kafka+"OAuthBearerValidatorCallbackHandler"),
		brokertest.Set(listener+"jaas.config", kafka+"OAuthBearerLoginModule required;"))
	token := issuer.Token("ada", time.Hour)
	schemas := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if web.CredentialsOf(r).Token == token {
			fmt.Fprint(w, "[]")
		}
	}))
	defer schemas.Close()
	s := show(t, Config{RegistryLogin: true, Client: client.Properties{"security.protocol": "SASL_PLAINTEXT",
		registryURL: schemas.URL}}, b.ClientListeners()[0].Bound)
	s.contains(s.get("/", 401), "Access token")
	s.contains(s.logIn(formType, strings.NewReader("token=x"+token)), "do not accept the token")
	s.contains(s.logIn(formType, strings.NewReader("token="+token)), "<bdi>ada</bdi>", "No topics yet")
	s.contains(s.logIn(formType, strings.NewReader("to=/schemas&token="+token)), "No subjects yet")
}

func TestDialWith(t *testing.T) {
	ca, roots := securitytest.NewCA(t, t.TempDir(), "ca"), x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(ca.File)))
	b := brokertest.Start(t, brokertest.Set("listeners", "SSL://127.0.0.1:0"), brokertest.Set("ssl.client.auth", "required"),
		brokertest.Set("security.inter.broker.protocol", "SSL"),
		brokertest.Set("ssl.keystore.type", "PEM"), brokertest.Set("ssl.keystore.location", ca.KeyStore(t)),
		brokertest.Set("ssl.truststore.type", "PEM"), brokertest.Set("ssl.truststore.location", ca.File))
	s := show(t, Config{DialWith: func(c tls.Certificate) web.Dial {
		return (&tls.Dialer{Config: &tls.Config{RootCAs: roots, ServerName: "localhost", Certificates: []tls.Certificate{c}}}).DialContext
	}}, b.Addr())
	for file, want := range map[string]string{ca.KeyStore(t): "No topics yet", ca.File: "Choose PEM files",
		securitytest.NewCA(t, t.TempDir(), "other").KeyStore(t): "does not accept this certificate"} {
		var body bytes.Buffer
		form := multipart.NewWriter(&body)
		must(must(form.CreateFormFile("certificate", "a.pem")).Write(must(os.ReadFile(file))))
		form.Close()
		s.contains(s.logIn(form.FormDataContentType(), &body), want)
	}
}
