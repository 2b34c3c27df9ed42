package install

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	compat "weir/compat-tests"
	"weir/compat-tests/internal/manual"
)

// The package for Python installs from a release and from a git address, with the broker in it, and
// the first test of its page passes.
func TestPythonPackage(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	example := fromPage(t, root, "pytest.md", "(?s)```python\n(.*?)```")
	address := fromPage(t, root, "pytest.md", `pip install "(git\+[^"]+)"`)
	git := compat.InsteadOfReadme(compat.Publish(t, root))
	for _, source := range []string{only(t, dist(t, "1.2.3"), "*.whl"), address} {
		dir := t.TempDir()
		run(t, dir, nil, "python3", "-m", "venv", "env")
		python := filepath.Join(dir, "env", "bin", "python")
		run(t, dir, git, python, "-m", "pip", "install", source, "pytest", "confluent-kafka")
		if err := os.WriteFile(filepath.Join(dir, "test_order.py"), []byte(example), 0o600); err != nil {
			t.Fatal(err)
		}
		run(t, dir, []string{"WEIR_BINARY=", "PATH="}, python, "-m", "pytest")
	}
}

// The packages for Node.js install from a release, and the first test of their page passes.
func TestNodePackages(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	packages, err := filepath.Glob(filepath.Join(dist(t, "1.2.3"), "*.tgz"))
	if err != nil || len(packages) != 2 {
		t.Fatalf("the release has the packages %q, want two", packages)
	}
	dir := t.TempDir()
	run(t, dir, nil, "npm", append([]string{"install", "--no-audit", "kafkajs"}, packages...)...)
	test := filepath.Join(dir, "order.test.mjs")
	example := fromPage(t, root, "node.md", "(?s)```js\n(.*?)```")
	if err := os.WriteFile(test, []byte(example), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, dir, []string{"WEIR_BINARY="}, "node", "--test", test)
}

// The jars for Java install from a release by the commands of their page, into a new repository,
// and the first test of their page passes with a POM for two platforms.
func TestJavaPackages(t *testing.T) {
	root, err := compat.Root()
	if err != nil {
		t.Fatal(err)
	}
	system, other := runtime.GOOS+"-"+runtime.GOARCH, "darwin-arm64"
	if system == other {
		other = "linux-amd64"
	}
	out, dir := dist(t, "1.2.3", strings.ReplaceAll(other, "-", "/")), t.TempDir()
	commands := fromPage(t, root, "java.md", `(?m)^((?:    (?:install=|mvn \$install).*\n)+)`)
	options := "-B -Dmaven.repo.local=" + filepath.Join(dir, "repository")
	commands = strings.NewReplacer("mvn ", "mvn "+options+" ", "linux-amd64", system, "darwin-arm64", other).Replace(commands)
	run(t, out, nil, "sh", "-ec", commands)
	project := `<project><modelVersion>4.0.0</modelVersion>
  <groupId>demo</groupId><artifactId>demo</artifactId><version>1</version>
  <properties><maven.compiler.release>17</maven.compiler.release></properties>
  <dependencies>`
	for _, dependency := range []string{"weir:weir-testing:1.2.3:", "weir:weir-testing:1.2.3:" + other, "weir:weir-testing:1.2.3:" + system,
		"org.junit.jupiter:junit-jupiter:5.13.4:", "org.apache.kafka:kafka-clients:4.4.0:"} {
		part := strings.Split(dependency, ":")
		project += "<dependency><groupId>" + part[0] + "</groupId><artifactId>" + part[1] + "</artifactId><version>" +
			part[2] + "</version><classifier>" + part[3] + "</classifier><scope>test</scope></dependency>\n"
	}
	project += `</dependencies><build><plugins>
  <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.14.0</version></plugin>
  <plugin><artifactId>maven-surefire-plugin</artifactId><version>3.5.3</version></plugin>
  </plugins></build></project>`
	test := filepath.Join(dir, "src", "test", "java", "OrderTest.java")
	if err := os.MkdirAll(filepath.Dir(test), 0o755); err != nil {
		t.Fatal(err)
	}
	example := fromPage(t, root, "java.md", "(?s)```java\n(.*?)```")
	for name, text := range map[string]string{filepath.Join(dir, "pom.xml"): project, test: example} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	run(t, dir, []string{"WEIR_BINARY=", "XDG_CACHE_HOME=" + dir}, "sh", "-c", "mvn "+options+" test")
}

// fromPage returns the first group of a pattern in a page of docs/stack.
func fromPage(t *testing.T, root, page, pattern string) string {
	t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(manual.Read(t, root, "stack/"+page))
	if found == nil {
		t.Fatalf("docs/stack/%s has no %s", page, pattern)
	}
	return found[1]
}
