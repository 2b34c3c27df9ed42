package console

import (
	"crypto/sha256"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	compat "weir/compat-tests"
)

// site is a browser, and the addresses of nginx and of the console behind it.
type site struct {
	*browser
	t           *testing.T
	keys        *compat.Certificates
	front, back string
}

// newSite starts nginx with the directives of a location, in which BACK is the console's address. The
// browser's address is 127.0.0.1, and nginx connects from 127.0.0.2.
func newSite(t *testing.T, location string) *site {
	if _, err := exec.LookPath("nginx"); err != nil {
		t.Skip("nginx is not installed")
	}
	s := &site{t: t, keys: compat.NewCertificates(t, t.TempDir()), front: compat.FreeAddress(t), back: compat.FreeAddress(t)}
	pair, err := tls.LoadX509KeyPair(s.keys.Server, s.keys.Server)
	if err != nil {
		t.Fatal(err)
	}
	key := sha256.Sum256(pair.Leaf.RawSubjectPublicKeyInfo)
	s.browser = open(t, "https://"+strings.Replace(s.front, "127.0.0.1", "console.test", 1)+"/tools/kafka",
		chromedp.Flag("host-resolver-rules", "MAP console.test 127.0.0.1, MAP localhost 127.0.0.1, MAP * ~NOTFOUND"),
		chromedp.Flag("no-proxy-server", true),
		chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(key[:])))
	file := s.write("nginx.conf", fmt.Sprintf(`daemon off; master_process off; pid pid; events {}
		http {
			access_log off;
			client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; scgi_temp_path d; uwsgi_temp_path e;
			server {
				listen %s ssl; ssl_certificate %s; ssl_certificate_key %[2]s;
				location /tools/kafka/ { proxy_bind 127.0.0.2; %s }
			}
		}`, s.front, s.keys.Server, strings.ReplaceAll(location, "BACK", s.back)))
	s.serve(s.front, exec.Command("nginx", "-p", filepath.Dir(file), "-c", file, "-e", "stderr"))
	return s
}

func (s *site) write(name string, lines ...string) string {
	file := filepath.Join(s.TempDir(), name)
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		s.Fatal(err)
	}
	return file
}

// serve starts a server, and waits until it listens.
func (s *site) serve(address string, cmd *exec.Cmd) {
	cmd.Stderr = s.Output()
	compat.Begin(s, cmd)
	s.until(cmd.Path+" listens", func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
}

// settings are those of an HTTPS console behind nginx, in a broker or standalone.
func (s *site) settings() []string {
	return []string{"console.url=" + s.home, "http.trusted.proxies=127.0.0.2", "http.ssl.keystore.type=PEM",
		"http.ssl.keystore.location=" + s.keys.Server}
}

// startBroker returns the address of a broker with ACLs and the users admin and ada.
func (s *site) startBroker(settings ...string) string {
	address := compat.FreeAddress(s)
	cmd := weir(s.t, "broker", s.write("server.properties", append([]string{"log.dirs=" + s.TempDir(), "http.listeners=",
		"listeners=SASL_PLAINTEXT://" + address, "security.inter.broker.protocol=SASL_PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "super.users=User:admin",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"listener.name.sasl_plaintext.plain.sasl.jaas.config=" + adminLogin + ` user_admin="a" user_ada="b";`,
	}, settings...)...))
	s.serve(address, cmd)
	return address
}

const adminLogin = `org.apache.kafka.common.security.plain.PlainLoginModule required username="admin" password="a"`

func (s *site) asAdmin(broker, command, input string) {
	file := s.write("admin.properties", "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.jaas.config="+adminLogin+";")
	cmd := weir(s.t, append(strings.Fields(command), "-b", broker, "--command-config", file)...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		s.Fatalf("%s: %v: %s", command, err, out)
	}
}

// work begins at the form for a new topic, and uses redirects, scripts and events until a logout.
func (s *site) work(broker, user string) {
	s.fill("Create", "name", "orders")
	s.sees("The topic was created.")
	s.sees(user)
	s.visit("/topics/orders?order=live")
	s.asAdmin(broker, "produce orders", "through nginx\n")
	s.sees("through nginx")
	if outside := s.eval(`[...document.querySelectorAll("[href], [src], [action]")].map(e => e.href || e.src || e.action)
		.filter(url => !url.startsWith("` + s.home + `/")).join()`); outside != "" {
		s.Errorf("links without the prefix: %s", outside)
	}
	s.eval(`!fetch(document.querySelector("form.user").action, {method: "POST"})`) // as in another tab
	s.sees("You have logged out.")
	s.visit("")
	s.sees("Log in")
}

const usualHeaders = `proxy_set_header Host $host; proxy_set_header X-Forwarded-Proto $scheme;
	proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;`

func TestPasswordBehindProxy(t *testing.T) {
	for name, c := range map[string]struct{ scheme, location, address string }{
		"defaults": {"HTTP", "proxy_pass http://BACK/;", "127.0.0.2"}, // strips the prefix
		"usual":    {"HTTPS", "proxy_pass https://BACK;" + usualHeaders, "127.0.0.1"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, c.location)
			broker := s.startBroker(append(s.settings(), "http.listeners="+c.scheme+"://"+s.back)...)
			s.asAdmin(broker, "acls allow ada all --topic orders --host "+c.address, "")
			s.visit("/create")
			s.fill("Log in", "user", "ada", "password", "wrong")
			s.sees("wrong user name or password")
			s.fill("Log in", "password", "b")
			s.work(broker, "ada")
		})
	}
}
