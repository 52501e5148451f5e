// Programs that a machine of the manual has installed: `diseq` and `npx diseq` from this checkout, and `scp`, which knows
// the other machines by their names.
import { chmodSync, existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { commandFile, quickImports } from '../command.ts'
import { cachedPython, pythonVerifier } from '../python.ts'

const serviceFile = fileURLToPath(new URL('service.ts', import.meta.url))

/** `folder`: holds a folder for each machine. `preload`: a module that `diseq` imports first. Returns the folder of the
 *  programs. */
export function installTools(folder: string, preload?: URL): string {
  const tools = join(folder, '.tools')
  mkdirSync(tools, { recursive: true })
  const scripts = {
    node: `exec '${process.execPath}' "$@"`,
    // The nodes of one network on this machine get their ports by flags, and others by variables.
    diseq: `if [ "$1" = devnet ] && [ "$2" != --temporary ]; then
  unset DISEQ_HTTP DISEQ_P2P
  set -- "$@" --base-http-port "$MANUAL_PORT" --base-p2p-port $((MANUAL_PORT + 4))
fi
export NODE_OPTIONS="$NODE_OPTIONS "'${quickImports}'
main='${commandFile}'
[ ! -e .release ] || main=.release/diseq/src/cli/main.ts
# Last, so that no release installs a service on the real machine.
[ "$1 $2" = 'service backup' ] || [ "$1" != service ] || main='${serviceFile}'
exec node ${preload === undefined ? '' : `--import '${preload.href}'`} "$main" "$@"`,
    'diseq-verify': `exec '${pythonVerifier}' "$@"`,
    ...(existsSync(cachedPython) && { python3: `exec '${cachedPython}' "$@"` }),
    npx: 'exec "$@"',
    npm: `case "$1" in
  start) shift; [ "$1" != -- ] || shift; exec diseq devnet "$@" ;;
  install) rm -rf .release ;;
  root) [ -e .release ] && echo "$PWD/.release" || echo "$PWD/node_modules" ;;
esac`,
    // Programs for root, on the machine's own folder.
    useradd: 'mkdir -p var/lib etc/systemd/system',
    chown: 'true',
    'apt-get': 'mkdir -p etc/prometheus etc/default',
    // Without the owner, who does not exist here.
    install: `[ "$3" != -o ] || set -- "$1" "$2" "$5" "$6"
PATH=\${PATH#*:} exec install "$@"`,
    // Runs a unit's commands with its variables. Relative paths give a backup the layout that it has on a server.
    systemctl: `case "$*" in
  'start diseq-backup' | 'restart diseq-backup.service') unit=diseq-backup prefix=; [ ! -e .no-backups ] || exit 0 ;;
  'enable --now diseq' | *'start diseq') unit=diseq prefix=exec ;;
  'enable --now diseq-signer' | 'restart diseq-signer') unit=diseq-signer prefix=exec ;;
  *) exit 0 ;;
esac
[ $unit != diseq ] || [ -e etc/systemd/system/diseq.service ] || exec diseq start
set -ae
# The units are always today's, whereas an earlier release's backup job expects its settings in the environment.
[ $unit != diseq-backup ] || [ ! -e .release ] || . ./etc/diseq/backup.env
script=$(sed -nE -e 's#([= -])/(var|etc)/#\\1\\2/#g' -e 's/^Environment=(.*)/export "\\1"/p' \\
  -e 's#^EnvironmentFile=-(.*(signer|backup).env)#[ ! -e \\1 ] || . ./\\1#p' \\
  -e "s/^ExecStart=/$prefix /p" etc/systemd/system/$unit.service)
eval "$script"`,
    // A backup server is a folder beside the machines.
    restic: `[ ! -e .no-backups ] || exit 0
on_disk() { printf %s "$1" | sed 's#^sftp:\\(.*\\):#${folder}/\\1/#'; }
for word; do set -- "$@" "$(on_disk "$word")"; shift; done
RESTIC_REPOSITORY=$(on_disk "$RESTIC_REPOSITORY") PATH=\${PATH#*:} exec restic --no-cache "$@"`,
    scp: `for word; do
  case "$word" in *:*) word="${folder}/\${word%%[.:]*}/\${word#*:}" ;; esac
  set -- "$@" "$word"; shift
done
exec cp "$@"`,
  }
  for (const [name, text] of Object.entries(scripts)) {
    writeFileSync(join(tools, name), `#!/bin/sh\n${text}\n`)
    chmodSync(join(tools, name), 0o755)
  }
  return tools
}
