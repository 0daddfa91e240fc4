import assert from 'node:assert/strict'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { NDKNip46Backend } from '@nostr-dev-kit/ndk'
import { AbstractSimplePool } from 'nostr-tools/abstract-pool'
import { BunkerSigner } from 'nostr-tools/nip46'
import { getToken } from 'nostr-tools/nip98'
import { verifyEvent } from 'nostr-tools/pure'
import WebSocket from 'ws'
import { User, contents, start } from './session.js'

const notes = { kinds: [1] }

test('search ranks by relevance and needs no spaces', async (t) => {
  const osier = await start(t, { search: true })
  const user = new User(t)
  const texts = ['Willow willow', 'a basket that someone wove from willow last year', '東京で柳を見た']
  for (const [at, content] of texts.entries()) {
    await user.publish(osier, { content, created_at: 1_000 + at })
  }
  assert.deepEqual(contents(await user.fetch(osier, { search: 'willow' })), texts.slice(0, 2))
  const ndk = await user.ndk(t, osier)
  assert.deepEqual(contents(await ndk.fetchEvents({ ...notes, search: '東京' })), [texts[2]])
})

test('messages are compressed in both directions', async (t) => {
  const osier = await start(t)
  const user = new User(t)
  let tcp
  class Metered extends WebSocket {
    constructor(url) {
      super(url)
      this.once('upgrade', (response) => (tcp = response.socket))
    }
  }
  const options = { verifyEvent, websocketImplementation: Metered, maxWaitForConnection: 30_000 }
  user.pool = new AbstractSimplePool(options)
  const texts = ['osier ', 'willow '].map((word) => word.repeat(10_000))
  for (const content of texts) await user.publish(osier, { content })
  assert.deepEqual(contents(await user.fetch(osier, notes)).sort(), texts)
  assert.ok(tcp.bytesWritten < 10_000, `${tcp.bytesWritten} bytes sent`)
  assert.ok(tcp.bytesRead < 10_000, `${tcp.bytesRead} bytes received`)
})

test('listed keys read and write after AUTH', async (t) => {
  const [listed, stranger] = [new User(t), new User(t)]
  const osier = await start(t, { read: 'listed', write: 'listed', listed_keys: listed.pubkey })
  await listed.publish(osier, { content: 'inside' })
  assert.deepEqual(contents(await listed.fetch(osier, notes)), ['inside'])
  await assert.rejects(stranger.publish(osier, {}), /restricted: /)
  await assert.rejects(stranger.fetch(osier, notes), /restricted: /)
  const ndk = await listed.ndk(t, osier)
  assert.deepEqual(contents(await ndk.fetchEvents(notes)), ['inside'])
})

test('an invite makes a member (NIP-43)', async (t) => {
  const [host, guest] = [new User(t), new User(t)]
  const osier = await start(t, { write: 'members', listed_keys: host.pubkey })
  await assert.rejects(guest.publish(osier, {}), /restricted: /)
  const [invite] = await host.fetch(osier, { kinds: [28935] })
  const claim = invite.tags.find(([name]) => name === 'claim')
  await guest.publish(osier, { kind: 28934, tags: [['-'], claim] })
  await guest.publish(osier, { content: 'as a member' })
  await guest.publish(osier, { kind: 28936, tags: [['-']] })
  await assert.rejects(guest.publish(osier, { content: 'after leaving' }), /restricted: /)
})

test('an admin moderates by NIP-86 with a NIP-98 token', async (t) => {
  const [admin, spammer] = [new User(t), new User(t)]
  const osier = await start(t, { admins: admin.pubkey })
  const url = osier.url.replace('ws:', 'http:')
  const post = async (user, call) => {
    const authorization = await getToken(url, 'post', user.onauth, true, call)
    const headers = { authorization, 'content-type': 'application/nostr+json+rpc' }
    return fetch(url, { method: 'POST', headers, body: JSON.stringify(call) })
  }
  const call = async (method, ...params) => {
    const { result, error } = await (await post(admin, { method, params })).json()
    assert.equal(error, undefined)
    return result
  }
  assert.equal((await post(spammer, { method: 'supportedmethods', params: [] })).status, 401)

  const { id, pubkey } = await spammer.publish(osier, { content: 'spam' })
  await admin.publish(osier, { kind: 1984, tags: [['e', id, 'spam'], ['p', pubkey]] })
  assert.deepEqual(await call('listeventsneedingmoderation'), [{ id, reason: 'spam' }])
  await call('banevent', id, 'spam')
  assert.deepEqual(await admin.fetch(osier, notes), [])
  await call('banpubkey', pubkey, 'again')
  assert.deepEqual(await call('listbannedpubkeys'), [{ pubkey, reason: 'again' }])
  await assert.rejects(spammer.publish(osier, { content: 'more' }), /blocked: /)
})

test('a remote signer answers what was asked while it slept (NIP-46)', async (t) => {
  const osier = await start(t)
  const [app, phone] = [new User(t), new User(t)]
  const pointer = { relays: [osier.url], pubkey: phone.pubkey, secret: null }
  const bunker = BunkerSigner.fromBunker(app.key, pointer, { pool: app.pool })
  const publish = t.mock.method(app.pool, 'publish')
  const signed = bunker.signEvent({ kind: 1, tags: [], content: 'remote', created_at: 1_000 })
  // The relay has acknowledged the request before the signer connects.
  await Promise.all(publish.mock.calls[0].result)

  const ndk = await phone.ndk(t, osier)
  await new NDKNip46Backend(ndk, ndk.signer, async () => true, [osier.url]).start()
  assert.equal((await signed).pubkey, phone.pubkey)
})

test('a strfry plugin decides what is stored', async (t) => {
  const script = fileURLToPath(new URL('plugin.js', import.meta.url))
  const osier = await start(t, { plugin: `"${process.execPath}" "${script}"` })
  const user = new User(t)
  await user.publish(osier, { content: 'accept' })
  await user.publish(osier, { content: 'shadowReject' })
  await assert.rejects(user.publish(osier, { content: 'reject' }), /blocked: IP4 127\.0\.0\.1/)
  await assert.rejects(user.publish(osier, { content: 'crash' }), /: error: /)
  assert.deepEqual(contents(await user.fetch(osier, notes)), ['accept'])
})
