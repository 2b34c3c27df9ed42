package main

import (
	"bufio"
	"bytes"
	"io"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/cmd/weir/internal/services"
	"weir/cmd/weir/internal/trace"
	"weir/config"
	"weir/security/securitytest"
)

// TestConsoleHosts checks that browsers can open the pages of weir console by the name of the
// machine, and by the names of --hosts.
func TestConsoleHosts(t *testing.T) {
	b := brokertest.Start(t)
	c := command(t, "console", "--bootstrap-server", b.Addr(), "--listen", "127.0.0.1:0", "--hosts",
		"kafka.example,other")
	stdout, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() {
		c.Process.Kill()
		c.Wait()
	}()
	line, err := bufio.NewReader(stdout).ReadString('\n')
	fields := strings.Fields(line)
	if err != nil || len(fields) < 2 {
		t.Fatalf("%q, %v", line, err)
	}
	name, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{name: 200, "kafka.example": 200, "other": 200,
		"evil.example": http.StatusMisdirectedRequest} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, fields[1], nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Host = host
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != want ||
			(want != 200) != strings.Contains(string(body), "the --hosts flag") {
			t.Errorf("host %s: status %d, %v, want %d", host, resp.StatusCode, err, want)
		}
	}
}

func TestConsoleLogin(t *testing.T) {
	settings := []string{
		"listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule " +
			"required username=\"admin\" password=\"a\" user_admin=\"a\" user_ada=\"b\";",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
	}
	server := serveConsole(t, settings...)
	jar, _ := cookiejar.New(nil)
	browser := &http.Client{Jar: jar}
	for _, x := range []struct {
		path, user, password string
		want                 string
	}{
		{"/", "", "", "Log in"},
		{"/login", "ada", "wrong", "Authentication failed: wrong user name or password."},
		{"/", "", "", "Log in"},
		{"/login", "ada", "b", "No visible topics"},
		{"/groups", "", "", "No visible groups"},
		{"/logout", "x", "", "Log in"},
		{"/groups", "", "", "Log in"},
	} {
		var resp *http.Response
		var err error
		if x.user == "" {
			resp, err = browser.Get(server + x.path)
		} else {
			resp, err = browser.PostForm(server+x.path,
				url.Values{"user": {x.user}, "password": {x.password}, "to": {"/"}})
		}
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !strings.Contains(string(body), x.want) {
			t.Errorf("%+v: %v %s", x, err, body)
		}
	}
}

// The client's settings in --command-config let weir cluster status log in.
func TestStatusOfSecuredCluster(t *testing.T) {
	b := brokertest.Start(t, brokertest.Set("listeners", "SASL_PLAINTEXT://127.0.0.1:0"),
		brokertest.Set("security.inter.broker.protocol", "SASL_PLAINTEXT"),
		brokertest.Set("sasl.enabled.mechanisms", "PLAIN"), brokertest.Set("sasl.mechanism.inter.broker.protocol",
			"PLAIN"),
		brokertest.Set("listener.name.sasl_plaintext.plain.sasl.jaas.config",
			`org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="a" `+
				`user_admin="a" user_ada="b";`))
	file := filepath.Join(t.TempDir(), "client.properties")
	for password, want := range map[string]int{"b": 0, "wrong": 1} {
		text := "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n" +
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="ada" ` +
			`password="` + password + `";`
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		code, out, errs := output(nil, "cluster", "status", "--bootstrap-server", b.Addr(), "--command-config", file)
		if code != want || strings.Contains(out, "alive") != (want == 0) {
			t.Errorf("password %s: exit %d, want %d: %s%s", password, code, want, out, errs)
		}
	}
}

// pemOf joins the texts of files.
func pemOf(t *testing.T, names ...string) (all []byte) {
	t.Helper()
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text...)
	}
	return all
}

// demandsCertificates returns the settings of a broker that wants a certificate of each client.
func demandsCertificates(t *testing.T, ca *securitytest.CA) []string {
	t.Helper()
	cert, key := ca.Issue(t, "broker", "localhost")
	store := filepath.Join(t.TempDir(), "broker.pem")
	if err := os.WriteFile(store, pemOf(t, key, cert), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"ssl.client.auth=required", "ssl.keystore.type=PEM",
		"ssl.keystore.location=" + store, "ssl.truststore.type=PEM", "ssl.truststore.location=" + ca.File}
}

// If the listener demands a password and a certificate, so does the console.
func TestConsolePasswordAndCertificate(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	settings := append(demandsCertificates(t, ca),
		"listeners=SASL_SSL://127.0.0.1:0", "security.inter.broker.protocol=SASL_SSL",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN",
		"listener.name.sasl_ssl.ssl.client.auth=required",
		`listener.name.sasl_ssl.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule `+
			`required username="admin" password="a" user_admin="a";`)
	server := serveConsole(t, settings...)
	cert, key := ca.Issue(t, "admin")
	for _, x := range []struct{ password, file, want string }{
		{"a", string(pemOf(t, cert, key)), "No topics yet"},
		{"b", string(pemOf(t, cert, key)), "Authentication failed"},
		{"a", "", "<h1>Log in"},
	} {
		if page := uploadLogin(t, server, x.file, "user", "admin", "password", x.password, "to", "/"); !strings.Contains(page, x.want) {
			t.Errorf("password %s, %d bytes of PEM: %s", x.password, len(x.file), page)
		}
	}
}

// uploadLogin posts the login form with a certificate file and fields, as names and values.
func uploadLogin(t *testing.T, base, pem string, fields ...string) string {
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("certificate", "a.pem")
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(file, pem)
	for field := range slices.Chunk(fields, 2) {
		_ = form.WriteField(field[0], field[1])
	}
	_ = form.Close()
	jar, _ := cookiejar.New(nil)
	resp, err := (&http.Client{Jar: jar}).Post(base+"/login", form.FormDataContentType(), &body)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	page, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// With a listener that demands certificates, users log in to the console with theirs.
func TestConsoleCertificate(t *testing.T) {
	ca := securitytest.NewCA(t, t.TempDir(), "ca")
	other := securitytest.NewCA(t, t.TempDir(), "other")
	pem := func(names ...string) []byte { return pemOf(t, names...) }
	settings := append(demandsCertificates(t, ca), "listeners=SSL://127.0.0.1:0", "security.inter.broker.protocol=SSL",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:CN=admin")
	server := serveConsole(t, settings...)
	adminCert, adminKey := ca.Issue(t, "admin")
	adaCert, adaKey := ca.Issue(t, "ada")
	foreignCert, foreignKey := other.Issue(t, "admin")
	for _, x := range []struct{ name, file, want string }{
		{"super user", string(pem(adminCert, adminKey)), "No ACLs yet"},
		{"user", string(pem(adaKey, adaCert)), "Your user lacks Describe on the cluster."},
		{"of another authority", string(pem(foreignCert, foreignKey)), "The broker does not accept this certificate."},
		{"without a key", string(pem(adminCert)), "Choose PEM files"},
		{"nothing", "", "Choose PEM files"},
	} {
		if page := uploadLogin(t, server, x.file, "to", "/acls"); !strings.Contains(page, x.want) {
			t.Errorf("%s: %s", x.name, page)
		}
	}
	// weir trace logs in the same way
	for name, want := range map[string]string{"admin": "not to another", "foreign": "the certificate in "} {
		cert, key := adminCert, adminKey
		if name == "foreign" {
			cert = foreignCert
			key = foreignKey
		}
		store := filepath.Join(t.TempDir(), "store.pem")
		file := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(store, pem(cert, key), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte("ssl.keystore.type=PEM\nssl.keystore.location="+store), 0o600); err != nil {
			t.Fatal(err)
		}
		// The cluster id ends a trace that has logged in.
		err := trace.Run(t.Context(), trace.Options{Consoles: []string{server}, ClusterID: "another", File: file, SendsKey: true}, io.Discard, io.Discard)
		if !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func static(t *testing.T, settings ...string) *config.Static {
	t.Helper()
	values := map[string]string{}
	for _, pair := range settings {
		name, value, _ := strings.Cut(pair, "=")
		values[name] = value
	}
	s, _, err := config.Resolve(config.FromMap("test", values))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// listenForServices opens the HTTP services of a broker that has not started.
func listenForServices(t *testing.T, log io.Writer, settings ...string) *services.Embedded {
	t.Helper()
	s := static(t, append(slices.Clip(settings), "http.listeners=127.0.0.1:0")...)
	embedded, err := services.Listen(s, nil, "test", slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatalf("%s stop the broker: %v", settings, err)
	}
	t.Cleanup(embedded.Close)
	return embedded
}

// serveConsole starts a broker, and returns the URL of its console.
func serveConsole(t *testing.T, settings ...string) string {
	t.Helper()
	var opts []brokertest.Option
	for _, s := range settings {
		name, value, _ := strings.Cut(s, "=")
		opts = append(opts, brokertest.Set(name, value))
	}
	b := brokertest.Start(t, opts...)
	embedded := listenForServices(t, io.Discard, settings...)
	embedded.Start(b)
	return embedded.URLs().Console[0]
}
