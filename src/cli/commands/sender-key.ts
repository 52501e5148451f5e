// `diseq sender-key`: creates a key for signed messages, and prints its public key.
import type { Command } from 'commander'
import { readSenderKey, writeSenderKey } from '../../state/home/senders.ts'
import { isThere } from '../../state/home/text.ts'
import { type CommonOptions, type Context, newCommand } from '../command.ts'

export function addSenderKeyCommand(program: Command, { terminal }: Context): void {
  newCommand(
    program,
    'sender-key',
    'create a key for "send --sign" unless it exists, and print its public key',
  )
    .argument('<file>', 'path of the secret key file')
    .action((file: string, { json }: CommonOptions) => {
      const isNew = !isThere(file)
      if (isNew) writeSenderKey(file)
      const { publicKey } = readSenderKey(file)
      terminal.note(
        isNew
          ? `Created ${file}. Keep it secret, and share this public key:`
          : `${file} exists. Its public key:`,
      )
      terminal.print(json ? JSON.stringify({ publicKey, isNew }) : publicKey)
    })
}
