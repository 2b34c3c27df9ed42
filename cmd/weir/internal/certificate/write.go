package certificate

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"

	"weir/internal/sys/workdir"
	"weir/internal/text/lazyregexp"
	"weir/internal/text/weburl"
)

// File is a file that Write has created.
type File struct {
	Path    string
	Content string // what the file is for
}

// goodName is what a host or a user may be called, because files have these names too.
var goodName = lazyregexp.New(`^[A-Za-z0-9_:][A-Za-z0-9_.:@-]*$`)

// Write creates certificates in a folder: one for the broker with the given hosts, and one for each
// user. The authority of the folder signs them; Write creates the authority if the folder has none.
// An existing file is an error, and stays as it is.
func Write(dir string, hosts, users []string) ([]File, error) {
	for _, name := range append(append([]string{}, hosts...), users...) {
		if !goodName().MatchString(name) {
			return nil, fmt.Errorf("%q is not a valid host name or user name", name)
		}
	}
	// The files contain this path, and clients read them from other folders.
	dir, err := workdir.Abs(dir)
	if err != nil {
		return nil, err
	}
	if err := checkFree(dir, append(append([]string{}, hosts[:min(1, len(hosts))]...), users...)); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	a, err := openAuthority(dir)
	if err != nil {
		return nil, err
	}
	w := &writer{dir: dir, authority: a}
	w.files = append(w.files, File{filepath.Join(dir, authorityFile), "the CA certificate, which brokers and " +
		"clients trust"})
	if len(hosts) > 0 {
		w.writeBroker(hosts)
	}
	for _, user := range users {
		w.writeUser(user)
	}
	w.writeClient()
	return w.files, w.err
}

// checkFree returns an error if a folder already has a certificate with one of the names.
func checkFree(dir string, names []string) error {
	for _, name := range names {
		file := filepath.Join(dir, fileName(name)+".pem")
		if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
			return cmp.Or(err, fmt.Errorf("%s exists: remove it, or choose another directory with --dir", file))
		}
	}
	return nil
}

// writer writes files until the first error.
type writer struct {
	dir       string
	authority *authority
	files     []File
	err       error
}

// writeBroker writes the key store of a broker, and a properties file with which the broker starts.
func (w *writer) writeBroker(hosts []string) {
	store := w.writeStore(hosts[0], hosts, "key and certificate of the broker at "+strings.Join(hosts, ", "))
	address := net.JoinHostPort(hosts[0], "9093")
	bound := ":9093"
	if weburl.IsLoopback(hosts[0]) { // enabling TLS must not publish a broker
		bound = address
	}
	w.write(hosts[0]+".properties", "configuration of that broker", fmt.Sprintf(`listeners=SSL://%s
advertised.listeners=SSL://%s
security.inter.broker.protocol=SSL
ssl.keystore.type=PEM
ssl.keystore.location=%s
ssl.truststore.type=PEM
ssl.truststore.location=%s
# To accept only clients with a certificate, set this to "required".
ssl.client.auth=requested
`, bound, address, escape(store), escape(filepath.Join(w.dir, authorityFile))))
}

// writeUser writes the key store of a user, and a properties file for the user's clients.
func (w *writer) writeUser(user string) {
	store := w.writeStore(user, nil, "key and certificate of the user CN="+user)
	w.write(user+".properties", "configuration of that user's clients", w.trust()+
		"ssl.keystore.type=PEM\nssl.keystore.location="+escape(store)+"\n")
}

// writeClient writes a properties file for clients without a certificate, unless there is one.
func (w *writer) writeClient() {
	const name = "client.properties"
	if _, err := os.Lstat(filepath.Join(w.dir, name)); errors.Is(err, fs.ErrNotExist) {
		w.write(name, "configuration of clients without a certificate", w.trust())
	}
}

// trust returns the settings of clients that trust the authority.
func (w *writer) trust() string {
	return "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=" +
		escape(filepath.Join(w.dir, authorityFile)) + "\n"
}

// writeStore issues a certificate, and returns the file with its key and the certificate.
func (w *writer) writeStore(name string, hosts []string, content string) string {
	file := filepath.Join(w.dir, fileName(name)+".pem")
	if w.err != nil {
		return file
	}
	certificate, key, err := w.authority.issue(name, hosts)
	if err == nil {
		err = writePEM(file, 0o600, key, certificate)
	}
	w.err = err
	w.files = append(w.files, File{file, content})
	return file
}

func (w *writer) write(name, content, text string) {
	if w.err != nil {
		return
	}
	file := filepath.Join(w.dir, fileName(name))
	w.err = writeNew(file, 0o644, text)
	w.files = append(w.files, File{file, content})
}

// fileName replaces the colons of an IPv6 address, which Windows does not allow in file names.
func fileName(name string) string { return strings.ReplaceAll(name, ":", "-") }

// escape writes a path as the value of a properties file, where a backslash begins an escape.
func escape(path string) string { return strings.ReplaceAll(path, `\`, `\\`) }

// writeNew writes a file that must not exist yet.
func writeNew(file string, mode fs.FileMode, text string) error {
	f, err := os.OpenFile(file, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%s exists: remove it, or choose another directory with --dir", file)
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
