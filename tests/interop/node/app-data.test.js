// NIP-78: who gets app data, by default and once its kinds are gated.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { User, contents, start } from './session.js'

test('nostr-tools and NDK read gated app data once they authenticate', async (t) => {
  const osier = await start(t, { gated_kinds: [78, 30078] })
  const user = new User(t)
  await user.publish(osier, { kind: 30078, tags: [['d', 'settings']], content: 'private' })
  const filter = { kinds: [30078], authors: [user.pubkey] }
  assert.deepEqual(contents(await user.fetch(osier, filter)), ['private'])
  const ndk = await user.ndk(t, osier)
  assert.deepEqual(contents(await ndk.fetchEvents(filter)), ['private'])
})

test('NDK without a policy for AUTH reads its app data only with the default settings', async (t) => {
  const user = new User(t)
  const read = async (settings) => {
    const osier = await start(t, settings)
    await user.publish(osier, { kind: 30078, tags: [['d', 'settings']], content: 'private' })
    const ndk = await user.ndk(t, osier, { authenticates: false })
    return contents(await ndk.fetchEvents({ kinds: [1, 30078], authors: [user.pubkey] }))
  }
  assert.deepEqual(await read({}), ['private'])
  assert.deepEqual(await read({ gated_kinds: [30078] }), [])
})
