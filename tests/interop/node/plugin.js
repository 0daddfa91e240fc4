// A write policy in strfry's protocol. An event's content names the action to take.

import { createInterface } from 'node:readline'

for await (const line of createInterface({ input: process.stdin })) {
  const { event, sourceType, sourceInfo } = JSON.parse(line)
  if (event.content === 'crash') process.exit(1)
  const msg = event.content === 'reject' ? `blocked: ${sourceType} ${sourceInfo}` : ''
  console.log(JSON.stringify({ id: event.id, action: event.content, msg }))
}
