// Turns NAME=HOST into the address of a genesis validator, so that operators need not copy peer ids.
import { isIP } from 'node:net'
import type { Genesis } from '../types/index.ts'
import { HomeError } from './home-error.ts'
import { hostPort } from './option-types.ts'
import { suggestion } from './spelling.ts'
import { plainValue } from './text.ts'

const defaultPort = 9080

/** @param given NAME=HOST or NAME=HOST:PORT. @throws HomeError 'wrong-config' */
export function validatorAddressOf(given: string, { validators }: Pick<Genesis, 'validators'>): string {
  const wrong = (reason: string) => new HomeError('wrong-config', `--hosts ${given}: ${reason}`)
  const [, before = '', after = ''] = /^(.*)=(.*?)[,;]?$/s.exec(plainValue(given)) ?? []
  const [name, place] = [plainValue(before).normalize('NFC'), plainValue(after)]
  const withPort = isIP(place) === 6 ? `[${place}]:${defaultPort}` : `${place}:${defaultPort}`
  const read = [place, withPort].map((text) => hostPort.fromText(text)).find((each) => 'value' in each)
  if (read === undefined) throw wrong('expected NAME=HOST or NAME=HOST:PORT, such as anna=node.anna.example')
  const [validator, second] = validators.filter((each) => each.name === name)
  const names = validators.map((each) => each.name)
  if (validator === undefined)
    throw wrong(`the genesis file has no validator of this name${suggestion(name, names)}`)
  if (second !== undefined) throw wrong('several validators have this name; use --bootstrap')
  const { host, port } = read.value
  return `/${isIP(host) === 0 ? 'dns' : `ip${isIP(host)}`}/${host}/tcp/${port}/p2p/${validator.peerId}`
}
