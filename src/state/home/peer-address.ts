// Parses and classifies listen and dial addresses. Also used by config validation.
import { BlockList, isIP } from 'node:net'
import { type Multiaddr, multiaddr } from '@multiformats/multiaddr'
import type { PeerId } from '../../core/types/index.ts'

export const addressMaxBytes = 128
export const peerIdMaxBytes = 64

const hostProtocols = ['ip4', 'ip6', 'dns', 'dns4', 'dns6']
const unusableHosts = ['0.0.0.0', '::', '255.255.255.255']
const peerIdForm = /^[1-9A-HJ-NP-Za-km-z]{40,64}$/

/** A host, a TCP port, and the expected peer id if there is one. */
export interface PeerAddress {
  /** The address without the peer id. */
  readonly address: string
  readonly peer?: PeerId
}

/** Parses an address that this node can dial: a host and a TCP port, nothing else. */
export function parseAddress(text: string): PeerAddress | undefined {
  const parts = partsOf(text)
  if (parts === undefined || parts.port === 0) return undefined
  if (unusableHosts.includes(parts.host) || isMulticast(parts)) return undefined
  const address = `/${parts.protocol}/${parts.host}/tcp/${parts.port}`
  if (address.length > addressMaxBytes) return undefined
  return parts.peer === undefined ? { address } : { address, peer: parts.peer }
}

/** Whether a node can listen on the address. Wildcard hosts and port 0 are allowed. */
export function isListenable(text: string): boolean {
  return partsOf(text) !== undefined
}

/** Parses `/dnsaddr/NAME`, with or without a peer id. */
export function parseDnsaddr(text: string): { readonly name: string; readonly peer?: PeerId } | undefined {
  const [, name, peer] = /^\/dnsaddr\/([\w.-]{1,244})(?:\/p2p\/(\w+))?\/?$/.exec(text) ?? []
  if (name === undefined) return undefined
  if (peer === undefined) return { name }
  return isPeerId(peer) ? { name, peer } : undefined
}

/** The DNS name in a multiaddr; undefined if it has an IP address. */
export function dnsNameOf(address: string): string | undefined {
  return /^\/dns[46]?\/([^/]+)/.exec(address)?.[1]
}

/** Where an address is reachable from, narrowest first: the same machine, the same network, anywhere. */
export const scopes = { loopback: 0, private: 1, public: 2 } as const
export type Scope = (typeof scopes)[keyof typeof scopes]

const loopbackRanges = rangesOf('0.0.0.0/8', '127.0.0.0/8', '::1/128')
const privateRanges = rangesOf(
  ...['10.0.0.0/8', '172.16.0.0/12', '192.168.0.0/16', '100.64.0.0/10', '169.254.0.0/16'],
  ...['fc00::/7', 'fe80::/10'],
)

/** Scope of a multiaddr. DNS names other than `localhost` count as public. */
export function scopeOf(address: string): Scope {
  return scopeOfHost(address.split('/')[2] ?? '')
}

export function isOnThisMachine(address: string): boolean {
  return scopeOf(address) === scopes.loopback
}

export function scopeOfHost(host: string): Scope {
  if (isIP(host) === 0) return /(^|\.)localhost\.?$/i.test(host) ? scopes.loopback : scopes.public
  if (loopbackRanges.check(host, familyOf(host))) return scopes.loopback
  return privateRanges.check(host, familyOf(host)) ? scopes.private : scopes.public
}

/** The addresses that may be exchanged over a connection of this scope. Narrower ones would refer to different machines
 *  at the other end, and dialling them looks like a port scan. */
export function validIn(scope: Scope, addresses: readonly string[]): string[] {
  return addresses.filter((address) => scopeOf(address) >= scope)
}

function rangesOf(...ranges: string[]): BlockList {
  const list = new BlockList()
  for (const [host = '', prefix] of ranges.map((range) => range.split('/')))
    list.addSubnet(host, Number(prefix), familyOf(host))
  return list
}

function familyOf(host: string): 'ipv4' | 'ipv6' {
  return isIP(host) === 6 ? 'ipv6' : 'ipv4'
}

export function isPeerId(value: unknown): value is PeerId {
  return typeof value === 'string' && peerIdForm.test(value)
}

interface Parts {
  readonly protocol: string
  readonly host: string
  readonly port: number
  readonly peer: PeerId | undefined
}

function partsOf(text: string): Parts | undefined {
  if (text.length > addressMaxBytes + peerIdMaxBytes) return undefined
  const [host, port, identity, ...more] = parseMultiaddr(text)?.getComponents() ?? []
  if (host?.value === undefined || !hostProtocols.includes(host.name)) return undefined
  if (port?.name !== 'tcp' || !isPort(port.value) || more.length > 0) return undefined
  if (identity !== undefined && (identity.name !== 'p2p' || !isPeerId(identity.value))) return undefined
  return { protocol: host.name, host: host.value, port: Number(port.value), peer: identity?.value as PeerId }
}

function parseMultiaddr(text: string): Multiaddr | undefined {
  try {
    return multiaddr(text)
  } catch {
    // The library reports invalid text only by throwing.
    return undefined
  }
}

function isMulticast({ protocol, host }: Parts): boolean {
  if (protocol === 'ip4') return /^2(2[4-9]|3\d)\./.test(host)
  return protocol === 'ip6' && /^ff[0-9a-f]{2}:/.test(host)
}

function isPort(value: string | undefined): boolean {
  const port = Number(value)
  return Number.isInteger(port) && port >= 0 && port <= 65_535
}
