# Recovery of a lost signing record (D7, D8, D10) in the Byzantine and crash models. Any number of nodes may lose their
# records and databases, any number of times, and each height has its own validators and quorums.
sort node: i j
sort quorum: p q
natural height: g h
natural step: s t u

fact member(node, quorum)
fact quorumOf(quorum, height)
fact validator(node, height)
# f = 0 at this height.
fact unanimous(height)

fact votes(node, height, step)
# The record is lost, and the recovery has not ended.
fact recovering(node, step)
# The last block in the database. It may fall at any step.
function tip(node, step): height
# The highest vote in the record, and the lowest height at which the record lets the node sign.
function voted(node, step): height
function first(node, step): height

define signedBy(j, h, t) = exists s. s < t and votes(j, h, s)
define final(h, t) = exists q. quorumOf(q, h) and (forall j. member(j, q) -> signedBy(j, h, t))

assume overlap: quorumOf(p, h) and quorumOf(q, h) -> exists i. member(i, p) and member(i, q)
assume all-are-needed: unanimous(h) and validator(j, h) and quorumOf(q, h) -> member(j, q)
assume blocks-are-final: 0 < h and h <= tip(i, t) -> final(h, t)

rule D3-gate: votes(i, h, t) -> first(i, t) <= h and h <= tip(i, t) + 1 and not recovering(i, t)
rule D1-recorded: votes(i, h, s) and t = s + 1 and not recovering(i, t) -> h <= voted(i, t)
rule D3-durable: t = s + 1 and not recovering(i, s) and not recovering(i, t) ->
  voted(i, s) <= voted(i, t) and first(i, s) <= first(i, t)
rule D3-three-heights: voted(i, t) <= first(i, t) + 2

define witness(j, u) = not recovering(j, u) and first(j, u) <= tip(j, u) + 1
  and (voted(j, u) <= tip(j, u) + 1 or (unanimous(tip(j, u) + 1) and unanimous(tip(j, u) + 2)))
# D10: step u belongs to the recovery that is running at step s.
define belongs(i, u, s) = u <= s and (forall t. u <= t and t <= s -> recovering(i, t))
# As a witness, j has reported a tip that i has reached.
define told(j, i, s) = exists u. belongs(i, u, s) and witness(j, u) and tip(j, u) <= tip(i, s)

# With f = 0, a node that is below its own votes still counts as a witness. That is not safe, so the proofs exclude it.
assume no-second-loss: belongs(i, u, s) and unanimous(tip(i, s) + 1) and witness(j, u) and signedBy(j, h, u) ->
  h <= tip(j, u) + 1

define quorumTold(i, h, s) = exists q. quorumOf(q, h) and (forall j. member(j, q) -> told(j, i, s))
define allTold(i, h, s) = unanimous(h) and validator(i, h) and (exists j. validator(j, h) and not j = i)
  and (forall j. validator(j, h) and not j = i -> told(j, i, s))
define D7(i, s) = quorumTold(i, tip(i, s) + 1, s) and quorumTold(i, tip(i, s) + 2, s)
define D8(i, s) = allTold(i, tip(i, s) + 1, s) and allTold(i, tip(i, s) + 2, s)
define ends(i, s, t) = t = s + 1 and recovering(i, s) and not recovering(i, t)

rule D7-or-D8: ends(i, s, t) ->
  (D7(i, s) and tip(i, s) + 4 <= first(i, t)) or (D8(i, s) and tip(i, s) + 1 <= first(i, t))

# The invariant. The record accounts for each earlier vote above height g, unless D8 forgot it.
define covered(j, u) = forall g h. g < h and signedBy(j, h, u) ->
  g < voted(j, u) or g < first(j, u) or (h = g + 1 and unanimous(g))
define coveredBelow(t) = forall j u. u < t and not recovering(j, u) -> covered(j, u)

lemma witness-reports-its-votes from covered D3-three-heights:
  witness(j, u) and covered(j, u) and h = g + 1 and signedBy(j, h, u) and tip(j, u) < g -> unanimous(g)

lemma signatures-persist from signedBy:
  signedBy(j, h, s) and s <= t -> signedBy(j, h, t)

lemma earlier-votes-are-reported from witness-reports-its-votes no-second-loss signatures-persist told belongs
    coveredBelow:
  told(j, i, s) and t = s + 1 and coveredBelow(t) and u <= s and not recovering(i, u) -> not signedBy(j, tip(i, s) + 2, u)

lemma D7-hears-a-signer from overlap quorumTold final:
  quorumTold(i, h, s) and final(h, u) -> exists j. told(j, i, s) and signedBy(j, h, u)

lemma D8-hears-a-signer from all-are-needed allTold final:
  allTold(i, h, s) and final(h, u) -> exists j. told(j, i, s) and signedBy(j, h, u)

lemma reports-bound-the-chain from D7-or-D8 D7-hears-a-signer D8-hears-a-signer earlier-votes-are-reported:
  ends(i, s, t) and coveredBelow(t) and u <= s and not recovering(i, u) -> not final(tip(i, s) + 2, u)

lemma reports-bound-old-votes from blocks-are-final D3-gate reports-bound-the-chain signedBy:
  ends(i, s, t) and coveredBelow(t) and signedBy(i, h, t) -> h <= tip(i, s) + 2

lemma D8-is-unanimous from allTold:
  D8(i, s) -> unanimous(tip(i, s) + 1) and unanimous(tip(i, s) + 2)

lemma covered-after-a-recovery from D7-or-D8 reports-bound-old-votes D8-is-unanimous covered:
  ends(i, s, t) and coveredBelow(t) -> covered(i, t)

lemma covered-after-a-step from D1-recorded D3-durable covered signedBy:
  t = s + 1 and covered(i, s) and not recovering(i, s) and not recovering(i, t) -> covered(i, t)

lemma covered-at-the-start from covered signedBy:
  covered(i, 0)

lemma always-covered induction t from covered-after-a-recovery covered-after-a-step covered-at-the-start coveredBelow:
  coveredBelow(t)

# After D7, a node signs nothing at the height of a forgotten vote, or of the pool commitment sent with it (K3). After
# D8 it may, but only where f = 0. There `overlap` in voting.spec holds without it: see `unanimous-overlap`.
lemma forgotten-votes-are-harmless from D7-or-D8 reports-bound-old-votes always-covered D8-is-unanimous:
  ends(i, s, t) and signedBy(i, h, t) -> h + 1 < first(i, t) or (D8(i, s) and (h < first(i, t) or unanimous(h)))
