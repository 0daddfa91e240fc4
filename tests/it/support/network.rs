//! Hosts that can be cut off from each other: loopback addresses in a network namespace that the
//! test makes. It needs root, and Debian's packages iproute2 and nftables.

use std::{
    io::{BufRead, BufReader},
    net::{Ipv4Addr, SocketAddr, TcpListener},
    os::fd::OwnedFd,
    process::{Child, Command, Stdio},
    thread,
};

use super::program::Program;

/// Brings loopback up and holds the namespace until its standard input closes with the test.
const HOLD: &str = "ip link set lo up && nft add table inet cuts && echo up && exec cat";

/// Drops packets silently, like a broken cable.
const CHAIN: &str = "add chain inet cuts output { type filter hook output priority 0; }";

/// A home router.
const NAT: &str = "table ip router {
    chain postrouting {
        type nat hook postrouting priority srcnat
        oifname wan masquerade fully-random
    }
    chain forward {
        type filter hook forward priority 0
        iifname wan ct state != established drop
    }
}";

/// A network of its own, gone when dropped.
pub(crate) struct Network {
    holder: Child,
}

impl Network {
    pub(crate) fn new() -> Self {
        let mut holder = Command::new("unshare")
            .args(["--net", "/bin/sh", "-c", HOLD])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("unshare starts; Debian's package util-linux has it");
        let stdout = holder.stdout.take().expect("stdout is piped");
        let mut line = String::new();
        let read = BufReader::new(stdout).read_line(&mut line);
        let network = Self { holder };
        assert!(
            read.is_ok() && line == "up\n",
            "cannot make a network namespace, for the reason above; this test needs root, and \
             Debian's packages iproute2 and nftables"
        );
        network.nft(CHAIN);
        network
    }

    /// The present `osier` at a host of this network; hosts are numbered from 1.
    pub(crate) fn host(&self, number: u8) -> Program {
        Program::present().at_host(self.enter(), address(number))
    }

    /// Lets nothing through between two sides.
    pub(crate) fn cut(&self, one: &[u8], other: &[u8]) {
        for (from, to) in [(one, other), (other, one)] {
            let from = set(from);
            let to = set(to);
            self.nft(&format!(
                "add rule inet cuts output ip saddr {from} ip daddr {to} drop"
            ));
        }
    }

    /// Drops all that a host sends after so many KiB.
    pub(crate) fn cut_after(&self, host: u8, kib: u32) {
        let from = address(host);
        self.nft(&format!(
            "add rule inet cuts output ip saddr {from} quota over {kib} kbytes drop"
        ));
    }

    /// An address outside this network that leads to `inside`, for one connection.
    pub(crate) fn tunnel(&self, inside: SocketAddr) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let outside = listener.local_addr().expect("it is bound");
        let enter = self.enter();
        let script = format!(
            "exec 3<>/dev/tcp/{}/{}; cat <&3 & cat >&3; kill $!",
            inside.ip(),
            inside.port()
        );
        thread::spawn(move || {
            let socket = OwnedFd::from(listener.accept()?.0);
            Command::new(&enter[0])
                .args(&enter[1..])
                .args(["bash", "-c", &script])
                .stdin(socket.try_clone()?)
                .stdout(socket)
                .status()
        });
        outside
    }

    /// Lets everything through again.
    pub(crate) fn heal(&self) {
        self.nft("flush chain inet cuts output");
    }

    /// The present `osier`, listening on every interface of this network.
    pub(crate) fn everywhere(&self) -> Program {
        Program::present().at_host(self.enter(), Ipv4Addr::UNSPECIFIED)
    }

    /// Adds an interface with an IPv4 and an IPv6 address. Its cable ends in this namespace.
    pub(crate) fn plug_in(&self) {
        let steps = [
            "link add lan type veth peer name socket",
            "link set socket up",
            "link set lan up",
            "address add 192.0.2.1/24 dev lan",
            "address add 2001:db8::1/64 dev lan nodad",
            "route add default dev lan",
        ];
        let steps = steps.map(|step| format!("ip {step}"));
        self.run(&["/bin/sh", "-c", &steps.join(" && ")]);
    }

    /// The present `osier`, listening only at the address that [`Self::plug_in`] adds.
    pub(crate) fn on_the_lan(&self) -> Program {
        Program::present().at_host(self.enter(), Ipv4Addr::new(192, 0, 2, 1))
    }

    /// Adds a router and a home behind it, with this network as their internet. The router hides
    /// the home's address, picks a random port for each connection, and lets only answers in.
    pub(crate) fn home_behind_nat(&self, number: u8) -> (Self, Self) {
        let router = Self::new();
        let home = Self::new();
        self.connect(
            &router,
            &format!("home{number}"),
            &format!("198.18.{number}"),
        );
        router.connect(&home, "lan", &format!("192.168.{number}"));
        router.nft(NAT);
        (router, home)
    }

    /// Lays a cable to another network, which gets address 2 of the subnet and routes through us.
    fn connect(&self, other: &Self, name: &str, subnet: &str) {
        let pid = other.holder.id();
        self.ip(&format!(
            "link add {name} type veth peer name wan netns {pid}"
        ));
        self.ip(&format!("address add {subnet}.1/24 dev {name}"));
        self.ip(&format!("link set {name} up"));
        self.run(&["/bin/sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward"]);
        other.ip(&format!("address add {subnet}.2/24 dev wan"));
        other.ip("link set wan up");
        other.ip(&format!("route add default via {subnet}.1"));
    }

    /// Makes a TCP port of this network reachable from the homes at an address that this network
    /// itself cannot reach, as a proxy would, and drops all UDP that comes from them.
    pub(crate) fn publish_tcp_only(&self, address: &str, port: u16) {
        self.nft(&format!(
            "table ip server {{
                counter between_homes {{ }}
                chain prerouting {{
                    type nat hook prerouting priority dstnat
                    ip daddr {address} tcp dport {port} redirect
                }}
                chain input {{
                    type filter hook input priority 0
                    iifname != lo meta l4proto udp drop
                }}
                chain forward {{
                    type filter hook forward priority 0
                    counter name between_homes
                }}
            }}"
        ));
    }

    /// How many packets have gone from one home's router to another's since
    /// [`Self::publish_tcp_only`].
    pub(crate) fn packets_between_homes(&self) -> u64 {
        let listed = self.run(&["nft", "list counter ip server between_homes"]);
        let mut words = listed.split_whitespace();
        words.find(|word| *word == "packets");
        let count = words.next().and_then(|count| count.parse().ok());
        count.expect("nft lists the counter")
    }

    /// Slows down what this network sends to a home.
    pub(crate) fn limit_link(&self, device: &str, rate: &str) {
        let queue =
            format!("tc qdisc add dev {device} root tbf rate {rate} burst 16k latency 200ms");
        self.run(&["/bin/sh", "-c", &queue]);
    }

    pub(crate) fn ip(&self, words: &str) {
        self.run(&["/bin/sh", "-c", &format!("ip {words}")]);
    }

    fn nft(&self, words: &str) {
        self.run(&["nft", words]);
    }

    fn run(&self, command: &[&str]) -> String {
        let enter = self.enter();
        let done = Command::new(&enter[0])
            .args(&enter[1..])
            .args(command)
            .output()
            .expect("nsenter starts");
        let said = String::from_utf8_lossy(&done.stderr);
        assert!(done.status.success(), "{command:?}: {said}");
        String::from_utf8_lossy(&done.stdout).into_owned()
    }

    /// The command prefix that runs a program in this namespace, without forking.
    fn enter(&self) -> Vec<String> {
        let namespace = format!("--net=/proc/{}/ns/net", self.holder.id());
        vec!["nsenter".to_owned(), namespace]
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.holder.kill();
        let _ = self.holder.wait();
    }
}

fn address(host: u8) -> Ipv4Addr {
    Ipv4Addr::new(127, 0, 1, host)
}

/// Hosts as nftables reads them.
fn set(hosts: &[u8]) -> String {
    let addresses: Vec<String> = hosts
        .iter()
        .map(|host| address(*host).to_string())
        .collect();
    format!("{{ {} }}", addresses.join(", "))
}
