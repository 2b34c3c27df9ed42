# The Debian package. make dist sets the variables.
name: weir
arch: ${WEIR_ARCH}
platform: linux
version: ${WEIR_VERSION}
section: net
priority: optional
maintainer: The Weir Authors <weir@example.com>
description: |
  Message broker and proxy for Kafka's clients
  Weir speaks the protocol of Apache Kafka, so that clients and tools made for Kafka work with it
  unchanged. This package runs a broker as the service weir.
license: Apache-2.0
depends:
  - init-system-helpers
  - passwd
recommends:
  # The CAs that the broker trusts when it connects to an https address.
  - ca-certificates
contents:
  - src: ${WEIR_BINARY}
    dst: /usr/bin/weir
    expand: true
    file_info: {mode: 0755}
  - src: deploy/packages/weir.service
    dst: /usr/lib/systemd/system/weir.service
    file_info: {mode: 0644}
  # dpkg keeps the administrator's changes to this file when it installs a newer version.
  - src: deploy/packages/server.properties
    dst: /etc/weir/server.properties
    type: config|noreplace
    file_info: {mode: 0644}
  - src: ${WEIR_LICENSES}
    dst: /usr/share/doc/weir/copyright
    expand: true
    file_info: {mode: 0644}
scripts:
  postinstall: deploy/packages/postinst
  preremove: deploy/packages/prerm
  postremove: deploy/packages/postrm
