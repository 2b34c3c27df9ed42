# The formula for Homebrew. make dist fills in the addresses and the checksums.
class Weir < Formula
  desc "Message broker and proxy for Kafka's clients"
  homepage "{{.Home}}"
  version "{{.Version}}"
  license "Apache-2.0"

  on_macos do
    on_arm do
      url "{{.URL "darwin-arm64.tar.gz"}}"
      sha256 "{{.Sum "darwin-arm64.tar.gz"}}"
    end
    on_intel do
      url "{{.URL "darwin-amd64.tar.gz"}}"
      sha256 "{{.Sum "darwin-amd64.tar.gz"}}"
    end
  end

  on_linux do
    on_arm do
      url "{{.URL "linux-arm64.tar.gz"}}"
      sha256 "{{.Sum "linux-arm64.tar.gz"}}"
    end
    on_intel do
      url "{{.URL "linux-amd64.tar.gz"}}"
      sha256 "{{.Sum "linux-amd64.tar.gz"}}"
    end
  end

  def install
    bin.install "weir"
    pkgetc.install "server.properties"
    doc.install "README.md", "docs"
    prefix.install "LICENSES.txt"
    generate_completions_from_executable(bin/"weir", "completion")
  end

  service do
    run [opt_bin/"weir", "broker", etc/"weir/server.properties"]
    # Restarts after any failure, like the systemd unit. In launchd.plist(5), Crashed covers only signals.
    keep_alive successful_exit: false
    working_dir var/"weir"
    log_path var/"log/weir.log"
    error_log_path var/"log/weir.log"
  end

  test do
    assert_match version.to_s, shell_output("#{bin}/weir version")
  end
end
