import assert from 'node:assert/strict'
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { NDKNip46Backend, NDKPrivateKeySigner } from '@nostr-dev-kit/ndk'
import { BunkerSigner } from 'nostr-tools/nip46'
import { Osier } from './osier.js'
import { User, start } from './session.js'

test('a signer at one node signs a long follow list for an app at another', async (t) => {
  const first = await start(t)
  const dir = mkdtempSync(join(tmpdir(), 'osier-interop-'))
  const ticket = first.command('topic', 'ticket', 'lobby').trim()
  Object.assign(new Osier(), { dir }).command('topic', 'join', ticket)
  const second = await Osier.start({}, dir)
  t.after(() => second.stop())
  second.command('watch', 'lobby', '--until-synced')

  const [owner, app] = [new User(t), new User(t)]
  const signer = new NDKPrivateKeySigner(owner.key)
  const backend = new NDKNip46Backend(await owner.ndk(t, first), signer, async () => true, [
    first.url,
  ])
  await backend.start()
  const pointer = { pubkey: owner.pubkey, relays: [second.url], secret: null }
  const bunker = BunkerSigner.fromBunker(app.key, pointer, { pool: app.pool })
  t.after(() => bunker.close())

  // Gossip needs a moment to find its neighbours, and nothing repeats an ephemeral event.
  const pause = () => new Promise((done) => setTimeout(done, 1_000))
  const ping = () => bunker.ping().then(() => true, pause)
  let isUp = false
  for (let tries = 0; tries < 30 && !isUp; tries++) isUp = await Promise.race([ping(), pause()])

  const tags = Array.from({ length: 300 }, (_, n) => ['p', n.toString(16).padStart(64, '0')])
  const signed = await bunker.signEvent({ kind: 3, tags, content: '', created_at: 1 })
  assert.deepEqual([signed.pubkey, signed.tags], [owner.pubkey, tags])
})
