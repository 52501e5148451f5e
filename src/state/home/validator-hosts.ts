// Turns NAME=HOST into the address of a validator, so that operators need not copy peer ids.
import { isIP } from 'node:net'
import type { Genesis } from '../../core/types/index.ts'
import { HomeError } from './home-error.ts'
import { hostPort } from './option-types.ts'
import { suggestion } from '../../util/spelling.ts'
import { plainValue } from './text.ts'

const defaultPort = 9080

/** The multiaddr of a validator, including its peer id. The name is looked up among the validators of the genesis file
 *  or a trusted checkpoint.
 *  @param given NAME=HOST or NAME=HOST:PORT. @throws HomeError 'wrong-config' */
export function validatorAddressOf(given: string, { validators }: Pick<Genesis, 'validators'>): string {
  const wrong = (reason: string) => new HomeError('wrong-config', `--hosts ${given}: ${reason}`)
  const [, before = '', after = ''] = /^(.*)=(.*?)[,;]?$/s.exec(plainValue(given)) ?? []
  const [name, place] = [plainValue(before).normalize('NFC'), plainValue(after)]
  const withPort = isIP(place) === 6 ? `[${place}]:${defaultPort}` : `${place}:${defaultPort}`
  const read = [place, withPort].map((text) => hostPort.fromText(text)).find((each) => 'value' in each)
  if (read === undefined) throw wrong('expected NAME=HOST or NAME=HOST:PORT, such as anna=node.anna.example')
  const members = validators.filter(({ power }) => power > 0)
  const [validator, second] = members.filter((each) => each.name === name)
  if (second !== undefined) throw wrong('several validators have this name; use --bootstrap')
  const { host, port } = read.value
  const address = `/${isIP(host) === 0 ? 'dns' : `ip${isIP(host)}`}/${host}/tcp/${port}`
  if (validator !== undefined) return `${address}/p2p/${validator.peerId}`
  const names = members.map((each) => each.name)
  throw wrong(
    `no validator has this name${suggestion(name, names)}; for one that joined later, add a recent --checkpoint from "diseq checkpoint"`,
  )
}
