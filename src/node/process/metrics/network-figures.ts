// Maps the network's flat counters to labeled metric families: `frames_in_vote` becomes direction `in`, kind `vote`.

interface Figure {
  readonly family: NetworkFamily
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

/** The metric families, with their labels and help texts. */
export const networkFamilies = {
  diseq_network_frames_total: {
    labels: ['direction', 'kind'],
    help: 'Frames (votes, batches, …) sent, or received and verified',
  },
  diseq_network_frames_refused_total: {
    labels: ['verdict', 'reason'],
    help: 'Inbound frames ignored (harmless) or rejected (never sent by an honest node)',
  },
  diseq_network_frames_dropped_total: {
    labels: ['reason'],
    help: 'Outbound frames dropped because a queue was full',
  },
  diseq_network_bytes_total: { labels: ['way'], help: 'Bytes of frames and replies, by path' },
  diseq_network_requests_total: {
    labels: ['event', 'protocol'],
    help: 'Outbound requests (out, failed, invalid_reply) and inbound requests (in, refused, unanswered, invalid); honest peers never cause the invalid kinds',
  },
  diseq_network_events_total: { labels: ['event'], help: 'Other network events' },
} as const

export type NetworkFamily = keyof typeof networkFamilies

const patterns: readonly (readonly [
  RegExp,
  NetworkFamily,
  (match: readonly string[]) => Record<string, string>,
])[] = [
  [
    /^frames_(in|out)_(?!again)(.+)$/,
    'diseq_network_frames_total',
    ([, direction = '', kind = '']) => ({ direction, kind }),
  ],
  [
    /^(ignored|rejected)_(.+)$/,
    'diseq_network_frames_refused_total',
    ([, verdict = '', reason = '']) => ({ verdict, reason }),
  ],
  [/^dropped_(.+)$/, 'diseq_network_frames_dropped_total', ([, reason = '']) => ({ reason })],
  [
    /^(?:(.+)_)?bytes_(in|out)$/,
    'diseq_network_bytes_total',
    ([, way = 'all', direction = '']) => ({
      way: `${way}_${direction}`,
    }),
  ],
  [
    /^requests_(in|out|failed|refused|unanswered|invalid)_(.+)$/,
    'diseq_network_requests_total',
    ([, event = '', protocol = '']) => ({ event, protocol }),
  ],
  [
    /^replies_invalid_(.+)$/,
    'diseq_network_requests_total',
    ([, protocol = '']) => ({ event: 'invalid_reply', protocol }),
  ],
]

export function networkFigures(counters: Readonly<Record<string, number>>): Figure[] {
  return Object.entries(counters).map(([name, value]) => {
    for (const [pattern, family, labelsOf] of patterns) {
      const match = pattern.exec(name)
      if (match !== null) return { family, labels: labelsOf(match), value }
    }
    return { family: 'diseq_network_events_total', labels: { event: name }, value }
  })
}
