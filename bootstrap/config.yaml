# Configuration of a public bootstrap peer. Other options keep their defaults: see ../config/config.yaml.

# Accept peers on all interfaces.
p2p:
  - /ip4/0.0.0.0/tcp/9080
  - /ip6/::/tcp/9080

# The address to advertise. A DNS name stays valid if the peer moves to another machine.
announce: []
#  - /dns4/bootstrap.example.org/tcp/9080

# One or two nodes of the network. Without any, this peer waits for inbound connections.
bootstrap: []
#  - /dns4/validator.example.org/tcp/9080/p2p/12D3KooW…

# The HTTP API, for local access only.
http: 127.0.0.1:8080

# It accepts few messages, so a small pool is enough.
poolMaxBytes: 67108864

logFormat: json
