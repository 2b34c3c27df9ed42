//! This test has its own process, so that no other test adds a port.
#![cfg(unix)]

use std::os::unix::fs::PermissionsExt;

use weir_testing::Weir;

#[test]
fn a_broker_gets_the_last_ports() {
    let ports: Vec<_> = (1..=4001).map(|port| port.to_string()).collect();
    let line = format!(r#"{{"bootstrap_servers": "[::1]:{}"}}"#, ports.join(",[::1]:"));
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("weir");
    let script = format!("#!/bin/sh\nprintf %s \"$WEIR_USED_PORTS\" >\"$0.used\"\necho '{line}'\n");
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    Weir::builder().program(&program).start().unwrap();
    for inherit in [false, true] {
        Weir::builder().program(&program).inherit_env(inherit).start().unwrap();
        let used = std::fs::read_to_string(program.with_extension("used")).unwrap();
        assert_eq!(used, ports[1..].join(","));
    }
}
