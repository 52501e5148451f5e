# What every DISEQ client does when nodes fail. README.md explains the steps; the rules are those of docs/protocol.md.

Ordering and failover:
  - title: when a node $name, the next one first gets what is not final, and the client stays there
    each:
      is down: down
      is frozen: frozen
      has a stalled disk: stalled
      denies access: denies
      fails internally: { status: 500, code: internal }
      reaches no validator: { status: 503, code: no-validator }
      has no quota for an hour: { status: 429, code: over-quota, retryAfter: 3600 }
    steps:
      - send: [m1, m2, m3]
      - { finalize: a, count: 1 }
      - set: { a: { fault: $value } }
      - { send: m4, maxMs: 15000 }
      - set: { a: { fault: null } }
      - send: m5
      - expect: { a: { requests: [m1, m2, m3] }, b: { requests: [m2 m3, m4, m5] }, c: { requests: [] } }

  - title: a client stays with a node that is only slow
    steps:
      - set: { a: { fault: slow } }
      - send: m1
      - expect: { a: { requests: [m1] }, b: { requests: [] }, c: { requests: [] } }

  - title: a message that a full pool may have stored is not reported as a duplicate
    steps:
      - set: { a: { fault: { status: 503, code: pool-full, retryAfter: 3600 } }, b: { heard: [m1] } }
      - send: [m1, m2]

  - title: a message whose reply is lost is final once, and is not reported as a duplicate
    steps:
      - send: m1
      - { send: m1, gives: duplicate }
      - set: { a: { fault: loses-reply }, b: { heard: [m2] } }
      - send: [m2, m3]
      - finalize: b
      - finalize: a
      - expect: { chain: [m1, m2, m3] }

  - title: a node that failed gets everything again when the client returns to it
    client: { nodes: [a, b] }
    steps:
      - send: m1
      - set: { a: { fault: down } }
      - send: m2
      - set: { a: { fault: null, queue: [] }, b: { fault: down } }
      - send: m3
      - expect: { a: { queue: [m1, m2, m3] } }

  - title: a failover resends no message that has expired
    steps:
      - sendMany: [{ text: expired, expiresAt: 9 }, { text: timely, expiresAt: 10 }, heard]
      - set: { a: { fault: down }, b: { heard: [heard], status: { finalHeight: 9 } } }
      - send: new
      - expect: { b: { queue: [timely, heard, new] } }

  - title: a group is resent as a group, once the next node no longer has it pending
    steps:
      - sendGroup: [m1, m2]
      - send: m3
      - sendGroup: [m4, m5]
      - set: { a: { fault: down }, b: { heard: [m1, m2] } }
      - { on: b refuses, do: [{ finalize: a, count: 2 }] }
      - send: m6
      - finalize: b
      - expect: { b: { lastRequests: [m3, '[m4 m5]', m6] }, chain: [m1, m2, m3, m4, m5, m6] }

  - title: a group is resent whole after a rollback, although the client has seen $name as final
    each: { its first message: m1, its last message: m2 }
    steps:
      - sendGroup: [m1, m2]
      - finalize: a
      - wait: $value
      - set: { a: { fault: down }, b: { lacks: [m1, m2] } }
      - send: m3
      - expect: { b: { requests: ['[m1 m2]', m3] } }

  - title: a group is resent whole, although its first message was final $name before a rollback
    each: { alone: { send: m1 }, in another group: { sendGroup: [m1] } }
    steps:
      - $value
      - finalize: a
      - wait: m1
      - set: { all: { lacks: [m1] }, a: { fault: denies } }
      - sendGroup: [m1, m2]
      - set: { b: { fault: denies } }
      - send: m3
      - expect: { c: { requests: ['[m1 m2]', m3] } }

  - title: a group that is sent twice is resent in its first position
    steps:
      - sendGroup: [m1, m2]
      - send: m3
      - { sendGroup: [m1, m2], gives: duplicate }
      - set: { a: { fault: denies } }
      - send: m4
      - expect: { b: { requests: ['[m1 m2]', m3, m4] } }

  - title: messages that are repeated as a group are resent in their first position
    steps:
      - send: m1
      - send: m3
      - { sendGroup: [m1], gives: duplicate }
      - set: { a: { fault: denies } }
      - send: m4
      - expect: { b: { queue: [m1, m3, m4] } }

  - title: a group is not resent if the client has seen all of it as final
    steps:
      - sendGroup: [m1, m2]
      - finalize: a
      - wait: m1
      - wait: m2
      - set: { a: { fault: down }, b: { lacks: [m1, m2] } }
      - send: m3
      - expect: { b: { requests: [m3] } }

  - title: the rest of a group is resent alone if the next node has part of it as final
    steps:
      - sendGroup: [m1, m2]
      - { finalize: a, count: 1 }
      - wait: m1
      - set: { a: { fault: down } }
      - send: m3
      - expect: { b: { requests: [m2, m3] } }

  - title: a group that is partly final does not block a node that allows only writes, if the client $name
    client: { nodes: [a, b] }
    each:
      has seen that part: { waitsFor: m1, request: m2 }
      has not seen that part: { waitsFor: m0, request: m1 m2 }
    steps:
      - send: m0
      - sendGroup: [m1, m2]
      - { finalize: a, count: 1 }
      - wait: m0
      - { finalize: a, count: 1 }
      - wait: $value.waitsFor
      - set: { a: { fault: down }, b: { isWriteOnly: true } }
      - send: m3
      - expect: { b: { requests: [$value.request, m3] } }

  - title: a group stays whole if a node that allows only writes refuses it while it is pending
    client: { nodes: [a, b] }
    steps:
      - sendGroup: [m1, m2]
      - set: { a: { fault: down }, b: { isWriteOnly: true, heard: [m1, m2] } }
      - { on: b refuses, time: 3, do: [finalize: a] }
      - send: m3
      - expect: { b: { requests: ['[m1 m2]', m3] } }

  - title: the refusals of a group count for each node separately
    client: { nodes: [a, b, c], busyTimeoutMs: 30000 }
    steps:
      - sendGroup: [m1, m2]
      - set: { a: { fault: down }, b: { isWriteOnly: true, heard: [m1, m2] }, c: { isWriteOnly: true, heard: [m1, m2] } }
      - { send: m3, as: sending }
      - pauseMs: 2200
      - set: { b: { fault: down } }
      - pauseMs: 2200
      - expect: { c: { requests: [] } }

  - title: a group is never split for a node of an earlier release that allows only writes
    client: { nodes: [a, b], busyTimeoutMs: 30000 }
    steps:
      - sendGroup: [m1, m2]
      - set: { a: { fault: down }, b: { isEarlier: true, isWriteOnly: true, heard: [m1, m2] } }
      - { send: m3, as: sending }
      - pauseMs: 5500
      - finalize: a
      - await: sending
      - expect: { b: { requests: ['[m1 m2]', m3] } }

  - title: a group is not split for as long as the node reports it as pending
    client: { nodes: [a, b], busyTimeoutMs: 30000 }
    steps:
      - sendGroup: [m1, m2]
      - set: { a: { fault: down }, b: { heard: [m1, m2] } }
      - { send: m3, as: sending }
      - pauseMs: 4500
      - expect: { b: { requests: [] } }
      - finalize: a
      - send: m4
      - finalize: b
      - expect: { chain: [m1, m2, m3, m4] }

  - title: messages that are too old to resend are awaited first
    client: { nodes: [a, b] }
    isLarge: true
    steps:
      - set: { b: { fault: down } }
      - send: [{ text: m1, bytes: 9000000 }, { text: m2, bytes: 9000000 }, { text: m3, bytes: 9000000 }]
      - set: { a: { fault: down }, b: { fault: null, heard: [m1] } }
      - { on: b is asked, time: 3, do: [{ finalize: a, count: 1 }] }
      - send: m4
      - finalize: b
      - expect: { chain: [m1, m2, m3, m4] }

  - title: an invalid message goes to no other node, and ends an import after the messages before it
    steps:
      - { send: invalid, gives: refused }
      - { sendMany: [m1, m2, m3, invalid, m4], gives: refused }
      - expect: { a: { queue: [m1, m2, m3] }, b: { queue: [] }, c: { queue: [] } }

  - title: an import keeps its order in requests below a proxy's limit
    steps:
      - sendMany:
          - { text: m1, bytes: 300000 }
          - { text: m2, bytes: 300000 }
          - { text: m3, bytes: 300000 }
          - { text: m4, bytes: 300000 }
          - { text: m5, bytes: 300000 }
      - expect: { a: { queue: [m1, m2, m3, m4, m5], largestRequest: 2 } }

  - title: a client waits as long as a $name node asks it to
    client: { nodes: [a] }
    each:
      full: &full { status: 503, code: pool-full, retryAfter: 1 }
      throttling: { status: 429, code: over-quota, retryAfter: 1 }
    steps:
      - set: { a: { fault: $value } }
      - { on: a refuses, do: [set: { a: { fault: null } }] }
      - { send: m1, minMs: 990 }
      - expect: { a: { requests: [m1] } }

  - title: a client pauses even if a node asks it to wait for no time
    client: { nodes: [a] }
    steps:
      - set: { a: { fault: { status: 503, code: pool-full, retryAfter: 0 } } }
      - { on: a refuses, time: 3, do: [set: { a: { fault: null } }] }
      - { send: m1, minMs: 700 }

  - title: a call fails with the cause that all nodes have in common, and a later one succeeds
    client: { busyTimeoutMs: 0 }
    steps:
      - set: { all: { fault: down } }
      - { send: m1, gives: unavailable }
      - set: { all: { fault: denies } }
      - { send: m1, gives: denied }
      - set: { all: { fault: *full } }
      - { send: m1, gives: busy }
      - set: { all: { fault: { status: 429, code: over-quota, retryAfter: 9 } } }
      - { send: m1, gives: busy }
      - set: { b: { fault: null } }
      - send: m1

  - title: a refusal is reported without waiting for a node that has never responded
    client: { nodes: [b, a], busyTimeoutMs: 600000 }
    steps:
      - set: { a: { fault: down } }
      - send: m1
      - set: { b: { fault: denies } }
      - { send: m2, gives: denied }

  - title: a refusal is reported when the wait for a node that is down has ended
    client: { nodes: [a, b], busyTimeoutMs: 1000 }
    steps:
      - send: m1
      - set: { a: { fault: down }, b: { fault: denies } }
      - { send: m2, gives: denied }

  - title: a client outlasts a restart of its node, although a further node $name
    client: { nodes: [a, b], busyTimeoutMs: 600000 }
    each: &useless
      is down: { fault: down }
      denies access: { fault: denies }
      fails internally: { fault: { status: 500, code: internal } }
      has no quota: { fault: { status: 429, code: over-quota, retryAfter: 3600 } }
      has pruned the blocks: { fault: { status: 410, code: pruned } }
      is behind a proxy with a size limit: { fault: { status: 413, body: <html> } }
      is of another chain: { isForeign: true }
    steps:
      - send: m1
      - finalize: a
      - set: { a: { fault: down }, b: $value }
      - { on: a closes, time: 5, do: [set: { a: { fault: null } }] }
      - send: m2
      - expect: { a: { queue: [m2] } }

  - title: a client returns to a node that was frozen, if a further node refuses the request
    client: { nodes: [a, b], busyTimeoutMs: 600000 }
    steps:
      - send: m1
      - finalize: a
      - set: { a: { fault: frozen }, b: { fault: { status: 413, body: <html> } } }
      - { on: b refuses, do: [set: { a: { fault: null } }] }
      - send: m2
      - expect: { a: { queue: [m2] } }

  - title: a first message waits for a node that is catching up, although a further node $name
    client: { nodes: [a, b], hasGenesis: true, busyTimeoutMs: 600000 }
    each: *useless
    steps:
      - set: { a: { isBehind: true }, b: $value }
      - { on: a refuses, time: 6, do: [set: { a: { isBehind: false } }] }
      - send: m1
      - expect: { a: { queue: [m1] } }

  - title: a first message outlasts a restart of a node that $name
    client: { nodes: $value.nodes, busyTimeoutMs: 600000 }
    each:
      is catching up: { nodes: [a], isWriteOnly: false, reasonCode: catching-up }
      is catching up behind a proxy that allows only writes: { nodes: [a, b], isWriteOnly: true, reasonCode: catching-up }
      has a stalled disk: { nodes: [a], isWriteOnly: false, reasonCode: disk-stalled }
    steps:
      - set:
          a: { isWriteOnly: $value.isWriteOnly, fault: { status: 503, code: no-validator, reasonCode: $value.reasonCode } }
          b: { fault: denies }
      - { on: a refuses, time: 6, do: [set: { a: { fault: down } }] }
      - { on: a closes, time: 5, do: [set: { a: { fault: null } }] }
      - send: m1
      - expect: { a: { queue: [m1] } }

  - title: a call with a deadline gets past a node that stays busy
    client: { nodes: [b, a] }
    steps:
      - set: { b: { fault: *full } }
      - { send: m1, timeoutMs: 16000 }

  - title: a client outlasts a restart of its only node, but does not wait for one that it never reached
    client: { nodes: [a] }
    steps:
      - set: { a: { fault: down } }
      - { send: m1, gives: unavailable }
      - set: { a: { fault: null } }
      - send: m1
      - set: { a: { fault: down } }
      - { on: a closes, time: 3, do: [set: { a: { fault: null } }] }
      - send: m2
      - finalize: a
      - expect: { chain: [m1, m2] }

  - title: a wait resends to another node when the first $name
    each: { drops messages: drops, is cut off: null }
    steps:
      - set: { a: { fault: $value }, b: { fault: down }, c: { isFinalizing: true } }
      - send: [m1, m2]
      - wait: m2
      - set: { c: { isFinalizing: false } }
      - send: m3
      - expect: { chain: [m1, m2], c: { queue: [m3] } }

  - title: a wait ends whichever of its requests a load balancer gives to the only node that knows, $name
    client: { nodes: [balancer] }
    each:
      the first of two: { turns: [a, b], heard: [m1] }
      the second of two: { turns: [b, a], heard: [m1] }
      the first of four: { turns: [a, b, b, b], heard: [] }
      the second of four: { turns: [b, a, b, b], heard: [] }
      the third of four: { turns: [b, b, a, b], heard: [] }
      the fourth of four: { turns: [b, b, b, a], heard: [] }
    steps:
      - send: m1
      - finalize: a
      - set: { b: { lacks: [m1], heard: $value.heard } }
      - balancer: $value.turns
      - wait: m1

  - title: a wait does not move the client to a node that is not ready
    client: { nodes: [a, b] }
    steps:
      - set: { b: { status: { isReady: false } } }
      - send: m1
      - { wait: m1, as: waiting }
      - until: { b: { requests: [m1] } }
      - pauseMs: 500
      - { cancel: waiting, gives: aborted }
      - send: m2
      - expect: { a: { requests: [m1, m2] }, b: { requests: [m1] } }

  - title: acknowledged messages keep their order through random failures, whichever node wins a block
    client: { busyTimeoutMs: 0 }
    steps:
      - { sendAtRandom: 150, faults: [down, *full, loses-reply, denies, null, null, null] }

  - title: concurrent calls share requests, and an invalid message fails only its own call
    steps:
      - set: { a: { fault: holds } }
      - { send: m1, as: first }
      - until: { a: { openCount: 1 } }
      - { send: m2, as: second }
      - { send: invalid, as: third }
      - { send: m3, as: fourth }
      - pauseMs: 300
      - set: { a: { fault: null } }
      - await: first
      - await: second
      - { await: third, gives: refused }
      - await: fourth
      - expect: { a: { stored: [m1, m2, m3] }, b: { stored: [] } }

  - title: a response that $name is no acknowledgement
    client: { nodes: [a], busyTimeoutMs: 0 }
    each:
      is a web page: { status: 200, body: <html> }
      names other messages: { status: 202, body: '{"ids":["00"]}', isJson: true }
      is a proxy's 404: { status: 404, body: <html> }
      is a proxy's 502: { status: 502, body: <html> }
    steps:
      - set: { a: { fault: $value } }
      - { send: m1, gives: [unavailable, refused] }

  - title: a client leaves a node that repeats an earlier acknowledgement
    client: { nodes: [a, b] }
    steps:
      - send: m1
      - finalize: a
      - set: { a: { fault: repeats } }
      - send: m2
      - expect: { a: { stored: [m1] }, b: { stored: [m2] } }

  - title: a resend does not count if its acknowledgement names $name
    each: { no message: '{"ids":[]}', no list: '{"ids":null}' }
    steps:
      - send: m1
      - set: { a: { fault: down }, b: { fault: { status: 202, body: $value, isJson: true } } }
      - { on: b refuses, do: [set: { b: { fault: null } }] }
      - send: m2
      - expect: { b: { stored: [] }, c: { queue: [m1, m2] } }

One chain:
  - title: a $name outlasts a restart of its node, although the spare is on another chain
    client: { nodes: [a, b], hasGenesis: true }
    each:
      sender: { send: m2 }
      consumer: { read: { namespace: orders/eu, from: latest }, stopsAt: lag 0 }
    steps:
      - send: m1
      - set: { a: { fault: down, height: 1 }, b: { isForeign: true } }
      - { on: a closes, time: 4, do: [set: { a: { fault: null } }] }
      - $value

  - title: a wait outlasts a restart of its node, although the spare is on another chain
    client: { nodes: [a, b], hasGenesis: true }
    steps:
      - set: { b: { isForeign: true } }
      - send: m1
      - { on: a is asked, time: 2, do: [set: { a: { fault: down } }] }
      - { on: a closes, time: 4, do: [set: { a: { fault: null } }, finalize: a] }
      - wait: m1

  - title: calls get past a node of another chain behind a load balancer
    client: { nodes: [balancer], hasGenesis: true }
    steps:
      - balancer: [b, a]
      - set: { a: { height: 2, isFinalizing: true }, b: { isForeign: true } }
      - send: [m1, m2]
      - wait: m2
      - { read: { namespace: orders/eu, to: latest }, yields: [b1, b2] }
      - expect: { b: { stored: [] } }

  - title: a $name node of another chain gets no message
    client: { hasGenesis: true }
    each: &releases
      current: { isForeign: true }
      '0.4.0': { isForeign: true, isEarlier: true, ignoresChain: true }
    steps:
      - set: { a: $value }
      - send: [m1, m2]
      - expect: { a: { stored: [] }, b: { stored: [m1, m2] } }

  - title: a client stays on the first chain that it has seen, past a $name node of another
    each: *releases
    steps:
      - send: m1
      - set: { a: { fault: down }, b: $value }
      - send: m2
      - expect: { b: { stored: [] }, c: { queue: [m1, m2] } }

  - title: a node that restarts on another chain gets no message, $name
    client: { nodes: [a] }
    each:
      with the same key: { isForeign: true }
      as release 0.4.0 with a new key: { isForeign: true, isEarlier: true, ignoresChain: true, id: new }
    steps:
      - send: m1
      - set: { a: $value }
      - { send: m2, gives: other-chain, maxMs: 15000 }
      - expect: { a: { stored: [m1] } }

  - title: a $name node of another chain gets no message through a load balancer
    client: { nodes: [balancer, c], hasGenesis: true }
    each: *releases
    steps:
      - send: m1
      - balancer: [a, b]
      - set: { b: $value }
      - send: [m2, m3]
      - expect: { b: { stored: [] } }

  - title: a wait does not take another chain's word for finality
    client: { nodes: [a], hasGenesis: true }
    steps:
      - send: m1
      - finalize: a
      - set: { a: { isForeign: true } }
      - { wait: m1, gives: other-chain }

  - title: a client sends through a proxy that closes the status route
    client: { hasGenesis: true }
    steps:
      - set: { all: { isStatusClosed: true } }
      - send: m1
      - expect: { a: { stored: [m1] } }

Deadlines and cancellation:
  - title: a send to a frozen node ends at its deadline, and may still become final
    client: { nodes: [a] }
    steps:
      - send: m1
      - set: { a: { fault: frozen } }
      - { send: m2, timeoutMs: 2000, gives: timeout, mayBecomeFinal: true, minMs: 1990, maxMs: 15000 }
      - until: { a: { openCount: 0 } }

  - title: a wait ends at its deadline when the node $name
    client: { nodes: [a], busyTimeoutMs: 600000 }
    each: { keeps the message pending: null, is frozen: frozen, is down: down, is overloaded: overloaded }
    steps:
      - send: m1
      - set: { a: { fault: $value } }
      - { wait: m1, timeoutMs: 1500, gives: [timeout, busy, unavailable], mayBecomeFinal: true, maxMs: 15000 }
      - until: { a: { openCount: 0 } }

  - title: a queued call has its own deadline, and its message is withdrawn
    client: { nodes: [a] }
    steps:
      - set: { a: { fault: holds } }
      - { send: m1, as: first }
      - until: { a: { openCount: 1 } }
      - { send: m2, timeoutMs: 500, gives: timeout, mayBecomeFinal: false, maxMs: 15000 }
      - set: { a: { fault: null } }
      - await: first
      - send: m3
      - expect: { a: { requests: [m1, m3] } }

  - title: a cancelled call leaves no request open, and says whether its message may become final
    client: { nodes: [a] }
    steps:
      - set: { a: { fault: holds } }
      - { send: m1, as: first }
      - until: { a: { openCount: 1 } }
      - { send: m2, as: second }
      - pauseMs: 300
      - { cancel: second, gives: aborted, mayBecomeFinal: false }
      - { cancel: first, gives: aborted, mayBecomeFinal: true }
      - until: { a: { openCount: 0 } }
      - set: { a: { fault: null } }
      - send: m3
      - expect: { a: { stored: [m1, m3] } }

  - title: a cancelled call does not end the one behind it
    client: { nodes: [a] }
    steps:
      - set: { a: { fault: holds } }
      - { send: m1, as: first }
      - until: { a: { openCount: 1 } }
      - { send: m2, as: second }
      - pauseMs: 300
      - { cancel: first, gives: aborted, mayBecomeFinal: true }
      - set: { a: { fault: null } }
      - await: second

  - title: a call that is cancelled during a pause sends nothing more
    client: { nodes: [a] }
    steps:
      - set: { a: { fault: { status: 429, code: over-quota, retryAfter: 15 } } }
      - { send: m1, as: first }
      - until: { a: { refusedCount: 1 } }
      - { cancel: first, gives: aborted }
      - set: { a: { fault: null } }
      - send: m2
      - expect: { a: { stored: [m2] } }

  - title: a cancelled $name leaves no request open
    client: { nodes: [a], hasGenesis: true }
    each: { wait: { wait: m1, as: call }, consumer: { consume: log, as: call } }
    steps:
      - send: m1
      - set: { a: { fault: frozen } }
      - $value
      - until: { a: { openCount: 1 } }
      - { cancel: call, gives: aborted }
      - until: { a: { openCount: 0 } }

Dead connections:
  - title: after silence, a client with $name uses a new connection
    client: { nodes: $value, silenceMs: 5000 }
    each: { one address: [a], two addresses: [a, b] }
    steps:
      - send: m1
      - deafen: connections
      - { send: m2, maxMs: 19000 }
      - send: m3

# A node that `denies` a new message has not stored it, whereas one that is `down` may have.
Behind a load balancer:
  - title: a message does not overtake one that was resent through a load balancer
    client: { nodes: [a, balancer] }
    steps:
      - send: m1
      - balancer: [b]
      - set: { a: { fault: down } }
      - { on: b accepts, do: [balancer: [c], set: { c: { heard: [m1] } }] }
      - send: [m2, m3]
      - expect: { b: { requests: [m1] }, c: { requests: [m1, m2, m3] } }

  - title: a node that replaces another behind a load balancer first gets what is not final
    client: { nodes: [balancer] }
    steps:
      - send: [m1, m2, m3]
      - { finalize: a, count: 1 }
      - balancer: [b]
      - set: { b: { heard: [m2] } }
      - send: m4
      - expect: { b: { requests: [m2 m3, m4] } }

  - title: messages stay with one node of a load balancer that takes $name
    client: { nodes: [balancer] }
    each: { its nodes in turn: [b, c, a], one node rarely: [b, c, b, c, b, c, b, a] }
    steps:
      - send: m1
      - balancer: $value
      - send: [m2, m3, m4]
      - expect: { a: { requests: [m1, m2, m3, m4] }, b: { requests: [] }, c: { requests: [] } }

  - title: a wait resends past a cut-off node that a load balancer takes $name
    client: { nodes: [balancer] }
    each: { first: [a, b], second: [b, a], most of the time: [b, a, a, a, a, a] }
    steps:
      - send: [m1, m2]
      - balancer: $value
      - set: { b: { isFinalizing: true } }
      - { wait: m2, maxMs: 30000 }
      - expect: { a: { requests: [m1, m2] }, b: { requests: [m1 m2] }, chain: [m1, m2] }

  - title: a wait resends past two cut-off nodes behind a load balancer
    client: { nodes: [balancer] }
    steps:
      - send: m1
      - { wait: m1, as: waiting }
      - balancer: [b, a]
      - until: { b: { requests: [m1] } }
      - balancer: [c, a, b]
      - set: { c: { isFinalizing: true } }
      - { await: waiting, maxMs: 30000 }

  - title: a wait resends past a cut-off node behind a load balancer that has only heard of the message
    client: { nodes: [balancer] }
    steps:
      - send: m1
      - balancer: [c, a, b]
      - set: { b: { heard: [m1] }, c: { isFinalizing: true } }
      - wait: m1

  - title: a resend finds the node behind a load balancer that takes it, past one that $name
    client: { nodes: [a, balancer], busyTimeoutMs: 0 }
    each:
      has pruned its block: { minSince: 500 }
      is behind: { isBehind: true }
      prunes, and is of an earlier release: { isEarlier: true, status: &pruned { finalHeight: 40000, firstHeight: 20000, eraBlocks: 8192 } }
    steps:
      - set: { a: { minHeight: 100 } }
      - send: m1
      - balancer: [b, c, b]
      - set: { a: { fault: denies }, b: $value }
      - send: m2
      - expect: { b: { requests: [] }, c: { requests: [m1, m2] } }
      - reports: []

  - title: a message that no node behind a load balancer takes again is reported once, when it starts at $name
    client: { nodes: [a, balancer] }
    each: { a pruning node: [b, c], a node that is behind: [c, b] }
    steps:
      - set: { a: { minHeight: 100 } }
      - send: old
      - finalize: a
      - balancer: $value
      - set: { all: { lacks: [old] }, a: { fault: denies }, b: { minSince: 500 }, c: { isBehind: true } }
      - send: m1
      - expect: { b: { requests: [m1] }, c: { requests: [] } }
      - reports: [old]

Errors that cannot heal:
  - title: $name ends a send with its cause, and no consumer retries it in silence
    client: { nodes: [$value.node], hasGenesis: true, busyTimeoutMs: 600000 }
    each: &permanent
      the wrong scheme: { node: https, a: {}, gives: unavailable, says: SSL|TLS|https }
      a redirect that loses the token: { node: a, a: { fault: redirects }, gives: [unavailable, denied], says: redirect }
      a denial: { node: a, a: { fault: denies }, gives: denied, says: 403|forbidden }
      another chain: { node: a, a: { isForeign: true }, gives: other-chain, says: genesis|chain|network }
    steps:
      - set: { a: $value.a }
      - { send: m1, gives: $value.gives, says: $value.says, maxMs: 15000 }
      - { consume: log, as: consumer }
      - until: { complaints: 2 }

  - title: $name is reported once while another node helps a sender
    client: { nodes: [$value.node, b], hasGenesis: true }
    each: *permanent
    steps:
      - set: { a: $value.a }
      - send: m1
      - set: { b: { fault: { status: 503, code: not-ready, retryAfter: 1 } } }
      - { on: b refuses, time: 2, do: [set: { b: { fault: null } }] }
      - send: m2
      - expect: { warnings: 1 }

  - title: $name is reported once while another node helps a consumer
    client: { nodes: [$value.node, b], hasGenesis: true }
    each: *permanent
    steps:
      - set: { a: $value.a }
      - { consume: log, as: consumer }
      - until: { b: { openCount: 1 } }
      - pauseMs: 2000
      - { cancel: consumer, gives: aborted }
      - expect: { warnings: 1 }

Waiting:
  - title: an idle consumer with $name has one long poll open, and rarely asks anything else
    client: { nodes: $value, hasGenesis: true }
    each: { one node: [a], three nodes: [a, b, c] }
    steps:
      - { consume: log, as: consumer }
      - until: { longPollCount: 1 }
      - pauseMs: 8000
      - { pauseMs: 5000, maxRequests: 6 }
      - until: { longPollCount: 1 }
      - { cancel: consumer, gives: aborted }

Starting and catching up:
  - title: a periodic job that starts $name gets a cursor in its first run, and misses nothing
    client: &reader { nodes: [a], hasGenesis: true }
    each:
      after the latest block: { from: latest, since: 0, to: latest }
      after the latest block, and ends at a height: { from: latest, since: 0, to: 2 }
      at a time after the latest block: { from: 1, since: block 3, to: latest }
    steps:
      - set: { a: { height: 2 } }
      - read: { namespaces: [orders/*], from: $value.from, since: $value.since, to: $value.to }
        yields: []
        lags: [0]
        cursor: { from: 3, number: 1 }
      - { read: &job { namespaces: [orders/*], cursor: stored, from: latest, to: latest }, yields: [], lags: [] }
      - set: { a: { height: 4 } }
      - { read: *job, yields: [b3, b4] }

  - title: a periodic job gets a cursor on a chain without blocks
    client: *reader
    steps:
      - { read: { namespaces: [orders/*], from: latest, to: latest }, lags: [0] }
      - set: { a: { height: 2 } }
      - { read: *job, yields: [b1, b2] }

  - title: a cursor keeps its start time until it has reached it
    client: *reader
    steps:
      - set: { a: { height: 2 } }
      - { read: { namespace: orders/eu, since: block 6 }, stopsAt: progress, cursor: { since: block 6 } }
      - set: { a: { height: 4 } }
      - { read: &resume { namespace: orders/eu, cursor: stored, to: latest }, yields: [], cursor: { since: block 6 } }
      - set: { a: { height: 7 } }
      - { read: *resume, yields: [b6, b7], cursor: { since: null, from: 6, number: 3 } }

  - title: a consumer whose first node is stale has caught up only with the other, $name
    client: { nodes: [a, b], hasGenesis: true }
    each: { without an end: { to: 99 }, up to the latest block: { to: latest } }
    steps:
      # The second that a later report gets (N7) is tested for each client in virtual time.
      - set: { a: { height: 2, holdsStatus: true }, b: { height: 5 } }
      - { on: b reports, do: [{ set: { a: { holdsStatus: false } } }] }
      - { read: { namespaces: [orders/*], to: $value.to }, stopsAt: lag 0, yields: [b1, b2, b3, b4, b5] }

  - title: a consumer catches up although another node $name
    client: { nodes: [a, b], hasGenesis: true }
    each:
      claims blocks that it cannot prove: { height: 2, status: { finalHeight: 9 } }
      is down: { fault: down }
      is frozen: { fault: frozen }
      is on another chain: { isForeign: true, height: 5 }
    steps:
      - set: { a: { height: 2 }, b: $value }
      - { read: { namespaces: [orders/*] }, stopsAt: lag 0, yields: [b1, b2], lags: [0], maxMs: 15000 }

  - title: a running consumer soon reports that its node's chain was recreated
    client: *reader
    steps:
      - set: { a: { height: 2 } }
      - { read: { namespaces: [orders/*] }, as: consumer }
      - until: { longPollCount: 1 }
      - set: { a: { fault: down } }
      - { on: a closes, do: [set: { a: { fault: null, id: new, isForeign: true, height: 0 } }] }
      - until: { a: { isForeign: true } }
      - { await: consumer, gives: other-chain, maxMs: 30000 }

Mistyped options:
  - title: a consumer warns of a pattern with $name
    client: *reader
    each:
      a comma: { text: 'stock,orders/*', says: '"stock,orders/*" matches no message so far; a comma does not' }
      a star inside: { text: '*/eu', says: '"*/eu" matches no message so far; only a final "*"' }
      two stars: { text: 'order/**', says: '"order/**" matches no message so far; only a final "*"' }
      a trailing space: { text: 'order* ', says: '"order* " matches no message so far; it starts or ends' }
    steps:
      - set: { a: { height: 1 } }
      - { read: { namespaces: [$value.text, orders/eu, quiet/*], to: latest }, yields: [b1] }
      - warns: $value.says
      - neverWarned: quiet/*

  - title: a start time in seconds is refused
    client: *reader
    steps:
      - set: { a: { height: 1 } }
      - { read: { namespace: orders/eu, since: 1900000000, to: latest }, gives: invalid, says: milliseconds }

Nodes that are behind, or restored:
  - title: a first message goes to the next node if one is behind, and is no repeat there
    client: { hasGenesis: true }
    steps:
      - set: { a: { isBehind: true }, b: { minSince: 500 } }
      - send: m1
      - expect: { a: { requests: [] }, b: { requests: [m1], sinces: [500] } }

  - title: a first message waits for its only node to catch up$name
    client: { nodes: [a] }
    each: { '': false, ', behind a proxy that allows only writes': true }
    steps:
      - set: { a: { isBehind: true, isWriteOnly: $value } }
      - { on: a refuses, time: 3, do: [set: { a: { isBehind: false, minSince: 500 } }] }
      - send: m1
      - expect: { a: { requests: [m1] } }

  - title: a first message does not wait for its only node if that reaches no validator
    client: { nodes: [a], busyTimeoutMs: 600000 }
    steps:
      - set: { a: { fault: { status: 503, code: no-validator } } }
      - { send: m1, gives: [unavailable, busy], maxMs: 15000 }

  - title: a message that only nodes that are behind have refused cannot become final
    client: { busyTimeoutMs: 0 }
    steps:
      - set: { all: { isBehind: true } }
      - { send: m1, gives: [unavailable, busy], mayBecomeFinal: false }

  - title: an archive node that is catching up takes a client's first messages at once
    client: { nodes: [a], busyTimeoutMs: 0 }
    steps:
      - set: { a: { saysBehind: true, status: &catchingUp { isReady: false, reasonCode: catching-up, finalHeight: 0, eraBlocks: 8192 } } }
      - send: [m1, m2]

  - title: a restored node gets what it has lost before a new message, $name
    client: { nodes: [a] }
    each:
      although no request has failed: { a: { instance: restored, queue: [] }, requests: [m1, m2, m2, m3] }
      behind a proxy that allows only writes: { a: { instance: restored, queue: [], isWriteOnly: true }, requests: [m1, m2, m1 m2, m3] }
    steps:
      - send: [m1, m2]
      - { finalize: a, count: 1 }
      - set: { a: $value.a }
      - send: m3
      - expect: { a: { requests: $value.requests } }

  - title: the only node, of $name, gets what it has lost in an outage
    client: { nodes: [a] }
    each: { this release: false, an earlier release: true }
    steps:
      - set: { a: { isEarlier: $value } }
      - send: m1
      - set: { a: { fault: down } }
      - { on: a closes, time: 2, do: [set: { a: { fault: null, instance: restored, queue: [] } }] }
      - send: m2
      - expect: { a: { queue: [m1, m2] } }

  - title: a wait resends to the only node, which $name
    client: { hasGenesis: true, nodes: [a] }
    each: { was restored: restored, has dropped the message: first }
    steps:
      - set: { a: { minHeight: 100, status: { finalHeight: 89 } } }
      - send: [m1, m2]
      - set: { a: { instance: $value, queue: [], isFinalizing: true, status: { finalHeight: 99 } } }
      - { wait: m2, maxMs: 30000 }
      - expect: { chain: [m1, m2], a: { sinces: [90, 100, 100] } }

  - title: a restored node that has skipped blocks does not get their messages again
    client: { nodes: [a] }
    steps:
      - set: { a: { minHeight: 2 } }
      - sendMany: [m1, m2]
      - finalize: a
      - set: { a: { instance: restored, lacks: [m1, m2], isBehind: true } }
      - { on: a is asked, do: [set: { a: { isBehind: false, minSince: 500 } }] }
      - { on: a refuses, do: [set: { a: { isBehind: false, minSince: 500 } }] }
      - send: m3
      - expect: { a: { queue: [m3] } }
      - reports: [m1, m2]

  - title: a message that was resent below its first height is not resent once that block is pruned
    client: { nodes: [a] }
    steps:
      - set: { a: { minHeight: 400, status: { finalHeight: 399 } } }
      - send: m1
      - set: { a: { instance: restored, queue: [], minHeight: 3, status: { finalHeight: 2 } } }
      - send: m2
      - finalize: a
      - set: { a: { instance: restarted, lacks: [m1], minSince: 100, minHeight: 500, status: { finalHeight: 499 } } }
      - send: m3
      - expect: { a: { requests: [m1, m1, m2, m3] } }
      - reports: [m1]

  - title: a wait outlasts a node that $name
    each: { is catching up: catching-up, reaches no validator: no-validators }
    client: { nodes: [a] }
    steps:
      - send: m1
      - finalize: a
      - wait: m1
      - set: { a: { lacks: [m1], saysBehind: true, status: { isReady: false, reasonCode: $value } } }
      - { on: a is asked, time: 8, do: [set: { a: { lacks: [] } }] }
      - wait: m1

Exactly once:
  - title: a first attempt names the last height that the client has seen, and a resend the lowest of its acknowledgements
    client: { hasGenesis: true }
    steps:
      - set: { a: { minHeight: 200, status: { finalHeight: 189 } } }
      - send: m1
      - set: { a: { minHeight: 100 } }
      - send: [m2, m3]
      - set: { a: { fault: denies }, b: { minSince: 100, minHeight: 300, status: { finalHeight: 299 } } }
      - send: m4
      - expect: { a: { sinces: [190, 200, 100] }, b: { requests: [m1 m2 m3, m4], sinces: [100, 300] } }

  - title: without an acknowledged height, a resend names that of the first attempt
    client: { hasGenesis: true }
    steps:
      - set: { a: { status: { finalHeight: 99, eraBlocks: 8192 } }, b: { status: { finalHeight: 700, eraBlocks: 8192 } } }
      - send: m1
      - set: { a: { fault: denies } }
      - send: m2
      - expect: { a: { sinces: [100] }, b: { requests: [m1, m2], sinces: [100, 701] } }

  - title: a message that a node which is not ready acknowledges after a rollback is not resent once it is pruned, $name
    client: { hasGenesis: true, nodes: [a] }
    each: { with a stated height: 3, without one: null }
    steps:
      - set: { a: { minHeight: 400, status: { finalHeight: 399, eraBlocks: 8192 } } }
      - send: m1
      - finalize: a
      - wait: m1
      - set: { a: { instance: reset, minHeight: $value, status: { isReady: false, reasonCode: no-validators, finalHeight: 2 } } }
      - send: m2
      - finalize: a
      - set: { a: { instance: restarted, lacks: [m2], minSince: 100, minHeight: 500, status: { finalHeight: 499 } } }
      - send: m3
      - expect: { a: { requests: [m1, m2, m3] } }
      - reports: [m2]

  - title: a lower status covers an acknowledged message, although that node has taken no copy
    client: { hasGenesis: true, nodes: [a, b], busyTimeoutMs: 0 }
    steps:
      - set: { a: { minHeight: 400, status: { finalHeight: 399 } } }
      - send: m1
      - set: { a: { fault: down }, b: { fault: { status: 503, code: no-validator }, status: { finalHeight: 2 } } }
      - { send: m2, gives: [unavailable, busy] }
      - finalize: a
      - set: { b: { fault: null, instance: restarted, lacks: [m1], minSince: 100, minHeight: 500, status: { finalHeight: 499 } } }
      - send: m3
      - expect: { b: { requests: [m3], sinces: [500] } }
      - reports: [m1]

  - title: a lower status covers an unanswered request, but no later message
    client: { hasGenesis: true }
    steps:
      - set: { all: { minHeight: 400, status: { finalHeight: 399 } } }
      - send: m1
      - finalize: a
      - set: { a: { fault: loses-reply }, b: { fault: { status: 503, code: no-validator }, status: { finalHeight: 2 } } }
      - send: [m2, m3]
      - expect: { c: { requests: [m2, m3], sinces: [3, 400] } }

  - title: even the first request names a height$name
    client: { hasGenesis: true, nodes: [a] }
    each: { '': { isWriteOnly: false, since: 100 }, ', behind a proxy that allows only writes': { isWriteOnly: true, since: 1 } }
    steps:
      - set: { a: { isWriteOnly: $value.isWriteOnly, status: { finalHeight: 99, eraBlocks: 8192 } } }
      - send: m1
      - expect: { a: { sinces: [$value.since] } }

  - title: a first attempt whose height is too old for the node is repeated there with a later one
    client: { hasGenesis: true, busyTimeoutMs: 0 }
    steps:
      - send: m1
      - set: { a: { minSince: 500 } }
      - send: m2
      - expect: { a: { requests: [m1, m2], sinces: [1, 500] } }

  - title: a request that $name is repeated with the height from before its first attempt
    client: { hasGenesis: true, nodes: [a, b] }
    each:
      gets no response: loses-reply
      fails internally: { status: 500, code: internal }
      gets a proxy's 503: { status: 503, body: <html>, retryAfter: 3600 }
      finds the pool full: { status: 503, code: pool-full, retryAfter: 3600 }
      meets a stalled disk: { status: 503, code: no-validator, reasonCode: disk-stalled }
    steps:
      - set: { a: { minHeight: 100, status: { finalHeight: 99 } }, b: { status: { finalHeight: 700 } } }
      - send: m1
      - finalize: a
      - set: { a: { fault: $value } }
      - send: m2
      - expect: { b: { requests: [m2], sinces: [100] } }

  - title: a request that is over the quota has stored nothing, and is no repeat
    client: { hasGenesis: true, nodes: [a] }
    steps:
      - set: { a: { fault: { status: 429, code: over-quota, retryAfter: 0 } } }
      - { on: a refuses, do: [set: { a: { fault: null, minSince: 500 } }] }
      - send: m1
      - expect: { a: { sinces: [500] } }

  - title: a client that has been idle learns the height before it sends
    client: { hasGenesis: true, nodes: [a, b] }
    steps:
      - set: { a: { minHeight: 100, status: { finalHeight: 99, eraBlocks: 8192 } } }
      - send: m1
      - finalize: a
      - pauseMs: 10100
      - set: { a: { fault: loses-reply, status: *pruned }, b: { minSince: 20000, status: *pruned } }
      - send: m2
      - expect: { b: { requests: [m2], sinces: [40001] } }

  - title: a failover skips a node that is behind, and resends nothing that is final
    client: { nodes: [a, b], busyTimeoutMs: 0 }
    steps:
      - send: [m1, m2]
      - { finalize: a, count: 1 }
      - set: { a: { fault: down }, b: { lacks: [m1], isBehind: true } }
      - { send: m3, gives: [unavailable, busy] }
      - set: { b: { isBehind: false, lacks: [] } }
      - send: m3
      - expect: { b: { requests: [m2, m3] } }
      - reports: []

  - title: a failover reports once what may be in a pruned block, and resends what cannot be
    client: { nodes: [a, b] }
    steps:
      - set: { a: { minHeight: 19999 }, b: { minSince: 20000 } }
      - send: [awaited, old1, old2, old3]
      - finalize: a
      - wait: awaited
      - set: { a: { minHeight: 20000 } }
      - send: recent
      - set: { a: { fault: denies }, all: { lacks: [awaited, old1, old2, old3], minHeight: 40000, status: *pruned } }
      - send: m1
      - expect: { b: { requests: [recent, m1], refusedCount: 2 } }
      - set: { a: { fault: null, queue: [] }, b: { fault: down } }
      - send: m2
      - expect: { a: { queue: [recent, m1, m2] } }
      - reports: [old1, old2, old3]

  - title: a message that is too old for one node goes to an archive node, for a $name
    each: { send: { fault: denies, call: { send: m2 } }, wait: { fault: null, call: { wait: m1 } } }
    steps:
      - send: m1
      - set: { a: { fault: $value.fault }, b: { minSince: 500 }, c: { isFinalizing: true } }
      - $value.call
      - finalize: c
      - expect: { b: { requests: [] } }
      - wait: m1
      - reports: []

  - title: a message that is too old for every node is reported, and costs the call no patience
    client: { busyTimeoutMs: 0 }
    steps:
      - send: m1
      - set: { all: { minSince: 500 }, a: { fault: denies } }
      - send: m2
      - reports: [m1]

  - title: a pruning node gets an old message that it has pending, as a duplicate
    steps:
      - set: { a: { minHeight: 100 } }
      - send: m1
      - set: { a: { fault: denies }, b: { minSince: 500, heard: [m1] } }
      - send: m2
      - expect: { b: { requests: [m1, m2] } }
      - reports: []

  - title: a message that any node reports as final is not reported, although the next node has pruned it
    steps:
      - set: { a: { minHeight: 100 } }
      - send: [old, lost]
      - { finalize: a, count: 1 }
      - set: { a: { fault: denies }, b: { lacks: [old], minSince: 500 }, c: { fault: { status: 429, code: over-quota, retryAfter: 3600 } } }
      - send: m1
      - expect: { b: { requests: [m1] } }
      - reports: [lost]

  - title: a new message does not overtake an old one that is pending at the node, but too old to resend
    client: { nodes: [a, b] }
    steps:
      - set: { a: { minHeight: 100 } }
      - send: [old, slow]
      - { finalize: a, count: 1 }
      - set: { a: { fault: denies }, b: { lacks: [old], heard: [slow], minSince: 500 } }
      - { on: b is asked, time: 4, do: [finalize: a] }
      - send: m1
      - finalize: b
      - expect: { chain: [old, slow, m1] }
      - reports: [old]

  - title: a request whose response was lost an era ago fails its call at a node that has pruned that era
    client: { hasGenesis: true, nodes: [a] }
    steps:
      - set: { a: { fault: loses-reply, minHeight: 100, status: { finalHeight: 99, eraBlocks: 100 } } }
      - { on: a accepts, do: [finalize: a, set: { a: { fault: null, lacks: [m1], minSince: 500 } }] }
      - { send: m1, gives: unavailable, says: archive node, mayBecomeFinal: true }
      - send: m2
      - expect: { a: { requests: [m1, m2] } }

  - title: a request that is too old for one node goes to the next
    client: { hasGenesis: true }
    steps:
      - set: { a: { fault: loses-reply }, b: { minSince: 500 } }
      - send: m1
      - expect: { b: { requests: [] }, c: { requests: [m1], sinces: [1] } }

  - title: a wait fails for a message that no node knows, and that is too old to resend
    client: { nodes: [a] }
    steps:
      - set: { a: { minHeight: 100 } }
      - send: m1
      - set: { a: { instance: restored, queue: [], minSince: 500 } }
      - { wait: m1, gives: unavailable, says: archive node, mayBecomeFinal: true, maxMs: 30000 }
      - expect: { a: { requests: [m1] } }

  - title: a wait goes on while a node has the message pending, although it is too old for another
    client: { nodes: [a, b] }
    steps:
      - send: m1
      - set: { b: { minSince: 500 } }
      - { wait: m1, as: waiting }
      - until: { b: { refusedCount: 1 } }
      - pauseMs: 1000
      - finalize: a
      - await: waiting
      - expect: { b: { requests: [] } }

  - title: a message goes to the next node if one that $name refuses its expiresAt
    each:
      lags: &lagging
        isEarlier: true
        status: *catchingUp
        fault: &tooFar { status: 422, code: expired, detail: expiresAt 30000 is too far ahead }
      has pruned its blocks: { fault: { status: 410, code: pruned } }
    steps:
      - set: { a: $value }
      - send: { text: m1, expiresAt: 30000 }
      - expect: { b: { requests: [m1] } }

  - title: a resend goes to the next node if one that lags refuses its expiresAt
    steps:
      - send: { text: m1, expiresAt: 30000 }
      - set: { a: { fault: down }, b: *lagging }
      - { on: b refuses, do: [set: { b: { fault: null } }] }
      - send: m2
      - expect: { b: { requests: [] }, c: { requests: [m1, m2] } }

  - title: a node that is up to date decides that an expiresAt is too far ahead
    steps:
      - set: { a: { fault: *tooFar } }
      - { send: { text: m1, expiresAt: 30000 }, gives: refused }
      - expect: { b: { requests: [] } }

  - title: a failover reports messages that have expired, or that the next node refuses
    steps:
      - send: [{ text: m1, expiresAt: 9 }, m2]
      - set: { a: { fault: down }, b: { status: { finalHeight: 9 }, fault: { status: 422, code: invalid-body } } }
      - { on: b refuses, do: [set: { b: { fault: null } }] }
      - send: m3
      - expect: { b: { requests: [m3] } }
      - reports: [{ text: m1, expiresAt: 9 }, m2]

  - title: that a node has pruned a message's blocks explains more than that another is down
    client: { nodes: [a, b], busyTimeoutMs: 0 }
    steps:
      - set: { a: { fault: { status: 410, code: pruned } }, b: { fault: down } }
      - { send: m1, gives: refused, says: pruned }

Nodes of release 0.7.0 and earlier:
  - title: an earlier node gets a resend, without a height, if it $name
    client: { nodes: [a, b], busyTimeoutMs: 0 }
    each:
      has no eras: { status: { finalHeight: 40000, firstHeight: 20000, usesStateSync: true } }
      keeps all blocks: { status: { finalHeight: 40000, firstHeight: 1, eraBlocks: 8192, usesStateSync: false } }
      is cut off, but checks every block and has no eras: { status: { isReady: false, reasonCode: no-validators, usesStateSync: false } }
      is behind a proxy that closes the status route: { isStatusClosed: true }
    steps:
      - set: { all: { isEarlier: true, minHeight: 100 }, b: $value }
      - send: m1
      - set: { a: { fault: down } }
      - send: m2
      - expect: { b: { requests: [m1, m2] } }

  - title: an earlier node gets no resend on a chain with eras if it $name
    client: { nodes: [a, b] }
    each:
      has pruned blocks: *pruned
      may skip blocks: { finalHeight: 40000, firstHeight: 1, eraBlocks: 8192, usesStateSync: true }
    steps:
      - set: { a: { minHeight: 40001 }, b: { isEarlier: true, status: $value } }
      - send: m1
      - set: { a: { fault: denies } }
      - send: m2
      - expect: { b: { requests: [m2] } }
      - reports: [m1]

  - title: a failover skips an earlier node that $name
    each:
      is catching up: *catchingUp
      has heard neither of validators nor of eras: { isReady: false, reasonCode: no-validators, finalHeight: 0 }
    steps:
      - send: m1
      - finalize: a
      - set: { a: { fault: down }, b: { isEarlier: true, lacks: [m1], status: $value } }
      - send: m2
      - expect: { b: { requests: [] }, c: { requests: [m2] } }
      - reports: []

  - title: an earlier node that prunes gets a request again that $name
    client: { hasGenesis: true, nodes: [a] }
    each:
      has just lost its response: { fault: loses-reply, event: a accepts }
      has found its pool full for over 5 s: { fault: { status: 503, code: pool-full, retryAfter: 6 }, event: a refuses }
    steps:
      - set: { a: { isEarlier: true, status: *pruned, fault: $value.fault } }
      - { on: $value.event, do: [set: { a: { fault: null } }] }
      - send: m1

  - title: an earlier node that prunes does not get a request again whose response was lost over 5 s ago
    client: { nodes: [a], busyTimeoutMs: 60000 }
    steps:
      - set: { a: { isEarlier: true, isFinalizing: true } }
      - send: m1
      - wait: m1
      - set: { a: { fault: loses-reply } }
      - { on: a accepts, do: [finalize: a, set: { a: { fault: down } }] }
      - { send: m2, as: call }
      - until: { chain: [m1, m2] }
      - pauseMs: 5100
      - set: { a: { fault: null, lacks: [m2], status: *pruned } }
      - { await: call, gives: unavailable, says: archive node, mayBecomeFinal: true }
      - expect: { a: { requests: [m1, m2] } }

  - title: behind a load balancer that starts at $name, only the earlier node whose status allows it gets a resend
    each: { an archive node: [b, c], a pruning node: [c, b] }
    client: { nodes: [a, balancer] }
    steps:
      - balancer: $value
      - set: { all: { isEarlier: true }, b: { status: { finalHeight: 99, eraBlocks: 8192 } }, c: { status: *pruned } }
      - send: m1
      - set: { a: { fault: down } }
      - send: m2
      - expect: { b: { requests: [m1, m2] }, c: { requests: [] } }

  - title: a consumer finds the latest block behind a load balancer while $name node catches up
    client: { nodes: [balancer], hasGenesis: true }
    each: { its first: [b, a], its second: [a, b] }
    steps:
      - set: { a: { height: 5 }, b: { height: 2, status: { isReady: false, reasonCode: catching-up } } }
      - balancer: $value
      - { read: { namespaces: [orders/*], from: latest, to: latest }, yields: [], cursor: { from: 6 } }

  - title: a consumer waits for the latest block if a node $name, and a cut-off node is at the same height
    client: { nodes: [a, b], hasGenesis: true }
    each:
      is catching up: { isReady: false, reasonCode: catching-up }
      has no quorum and knows of later blocks: { isReady: false, reasonCode: no-quorum, isBehind: true }
    steps:
      - set: { a: { height: 2, status: { isReady: false, reasonCode: no-validators } }, b: { height: 2, status: $value } }
      - { on: b reports, time: 3, do: [set: { b: { height: 5, status: {} } }] }
      - { read: { namespace: orders/eu, to: latest }, yields: [b1, b2, b3, b4, b5] }

  - title: a consumer still waits for the latest block after a node that was catching up $name
    client: { nodes: [a, b], hasGenesis: true }
    each:
      has restarted with a further block: { height: 4, status: { isReady: false, reasonCode: no-validators } }
      was replaced by one with fewer blocks: { height: 1, status: {} }
    steps:
      - set: { a: { height: 2 }, b: { height: 3, status: { isReady: false, reasonCode: catching-up } } }
      - { on: b reports, time: 3, do: [set: { b: $value }] }
      - { on: b reports, time: 6, do: [set: { b: { height: 5, status: {} } }] }
      - { read: { namespace: orders/eu, to: latest }, yields: [b1, b2, b3, b4, b5] }

  - title: a consumer finds the latest block although a node is catching up, if $name
    client: { nodes: [b, a], hasGenesis: true }
    each:
      a ready node is at the same height: { height: 5, status: {} }
      the chain is halted at a later block: { height: 2, status: { isReady: false, reasonCode: no-quorum } }
    steps:
      - set: { a: { height: 5, status: $value.status }, b: { height: $value.height, status: { isReady: false, reasonCode: catching-up } } }
      - { read: { namespace: orders/eu, to: latest }, yields: [b1, b2, b3, b4, b5] }
