// The test of whether final messages form a group, for the node and the client.

interface Place {
  readonly height?: number
  readonly index?: number
}

/** Whether all the positions exist, and follow each other in one block. */
export function areAdjacent(positions: readonly (Place | undefined)[]): boolean {
  const { height, index } = positions[0] ?? {}
  return (
    index !== undefined &&
    positions.every((position, at) => position?.index === index + at && position.height === height)
  )
}
