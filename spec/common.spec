# One height, in any fault model. README.md explains the notation.
#
# A node is an honest validator. Byzantine validators do not appear: they sign everything, so a certificate can exist
# as soon as the honest members of some quorum have voted. Nothing bounds nodes, powers, blocks or views.
sort node: i j
sort quorum: p q
sort block: b c
natural view: u v w

fact member(node, quorum)

event notarize(node, view, block)
event finalize(node, view, block)
event nullify(node, view)
# The first arrival of a notarization N or a nullification U. One that a node assembles from votes arrives then.
event hasN(node, view, block)
event hasU(node, view)

# A notarization, or a finalization, can exist.
define N(v, b) = exists q. forall j. member(j, q) -> notarize(j, v, b)
define F(v, b) = exists q. forall j. member(j, q) -> finalize(j, v, b)

assume unforgeable-N: hasN(i, v, b) -> exists q. forall j. member(j, q) -> notarize(j, v, b) before @hasN(i, v, b)
assume unforgeable-U: hasU(i, v) -> exists q. forall j. member(j, q) -> nullify(j, v) before @hasU(i, v)

rule V1-once: notarize(i, v, b) and notarize(i, v, c) -> b = c

# P4 or P5.
rule V1-justified: notarize(i, w, b) ->
  (forall v. v < w -> hasU(i, v) by @notarize(i, w, b))
  or (exists u. u < w and hasN(i, u, b) by @notarize(i, w, b)
      and (forall v. u < v and v < w -> hasU(i, v) by @notarize(i, w, b)))

rule V2-notarized: finalize(i, v, b) -> hasN(i, v, b) by @finalize(i, v, b)
rule V2-not-after-nullify: finalize(i, v, b) -> not nullify(i, v) by @finalize(i, v, b)
rule V3-not-after-finalize: nullify(i, v) -> not finalize(i, v, b) by @nullify(i, v)
