// `diseq kubernetes`: the steps of config/kubernetes/diseq.yaml that need more than kubectl.
import type { Command } from 'commander'
import { type CommonOptions, type Context, homeOption, integerOption, newCommand } from '../command.ts'
import { plural } from '../format.ts'
import { kubectlIn } from './kubernetes/kubectl.ts'
import { initPod } from './kubernetes/pod-init.ts'
import type { Pod } from './kubernetes/pod.ts'
import { restartPods } from './kubernetes/restart.ts'

interface RestartOptions extends CommonOptions {
  readonly namespace?: string
  readonly statefulSet: string
  readonly timeout: number
}

export function addKubernetesCommand(program: Command, { terminal }: Context): void {
  const group = program.command('kubernetes').description('run the pods of the Kubernetes manifest')
  newCommand(group, 'init', "prepare a pod's home, as its init container; waits for what is missing")
    .addOption(homeOption())
    .requiredOption('--name <name>', "the pod's name, which its validator has too")
    .requiredOption('--genesis <file>', 'the mounted genesis file; a checkpoint.json beside it is used too')
    .option('--accounts-file <file>', 'the mounted accounts file; a file "token" beside it is used too')
    .option('--service <name>', 'the headless Service that gives the pods their DNS names', 'diseq')
    .action(async (options: Pod & CommonOptions) => {
      // The first process of a container ignores signals that it does not handle.
      terminal.exitOnSignal?.()
      await initPod(options, terminal)
      if (options.json) terminal.print(JSON.stringify({ home: options.home }))
    })
  newCommand(group, 'restart', 'restart the pods one at a time, within their disruption budget; runs kubectl')
    .option('--namespace <name>', "the Kubernetes namespace (default: that of kubectl's context)")
    .option('--stateful-set <name>', 'the StatefulSet', 'diseq')
    .option(
      '--timeout <seconds>',
      'how long to wait for each pod',
      integerOption({ min: 1, max: 86_400 }),
      1_800,
    )
    .action(async ({ namespace, statefulSet, timeout, json }: RestartOptions) => {
      const kubectl = kubectlIn(namespace, terminal.env)
      const pods = await restartPods({
        kubectl,
        statefulSet,
        timeoutMs: timeout * 1_000,
        note: terminal.note,
      })
      terminal.print(
        json ? JSON.stringify({ pods }) : `Restarted ${plural(pods.length, 'pod')}; all are ready.`,
      )
    })
}
