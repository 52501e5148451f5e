// Parses `--set NAME=N`, with which `genesis` and `validators propose` set the chain's parameters.
import { InvalidArgumentError } from 'commander'
import type { ParameterSetting } from '../state/membership/parameters.ts'

export function addParameter(
  text: string,
  before: readonly ParameterSetting[] | undefined,
): readonly ParameterSetting[] {
  const [, name = '', value = ''] = /^([^=]+)=\s*(\d{1,10})\s*$/.exec(text) ?? []
  if (name === '' || Number(value) > 0xffff_ffff)
    throw new InvalidArgumentError('Expected a parameter and an integer, such as maxBlockBytes=3000000.')
  return [...(before ?? []), { name, value: Number(value) }]
}
