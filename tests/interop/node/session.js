// Nodes and clients that last for one test.

import { SimplePool, useWebSocketImplementation } from 'nostr-tools/pool'
import { finalizeEvent, generateSecretKey, getPublicKey } from 'nostr-tools/pure'
import WebSocket from 'ws'
import { Osier, once } from './osier.js'

useWebSocketImplementation(WebSocket)
globalThis.WebSocket ??= WebSocket

// Starts a node with these keys of the `[relay]` section.
export async function start(t, relay = {}) {
  const variables = Object.entries(relay).map(([key, value]) => [
    `OSIER_RELAY_${key.toUpperCase()}`,
    String(value),
  ])
  const osier = await Osier.start(Object.fromEntries(variables))
  t.after(() => osier.stop())
  return osier
}

// A user of nostr-tools, whose pool authenticates once the relay refuses something.
export class User {
  key = generateSecretKey()
  pubkey = getPublicKey(this.key)
  pool = new SimplePool()
  onauth = async (template) => this.sign(template)

  constructor(t) {
    t.after(() => this.pool.destroy())
  }

  sign(template) {
    const created_at = Math.floor(Date.now() / 1000)
    return finalizeEvent({ kind: 1, tags: [], content: '', created_at, ...template }, this.key)
  }

  async publish(osier, template) {
    const event = this.sign(template)
    await this.pool.publish([osier.url], event, { onauth: this.onauth })[0]
    return event
  }

  // The stored matches. Unlike `querySync`, it fails with the reason for a refusal.
  async fetch(osier, filter) {
    const events = []
    const [{ reason }] = await once((onclose) => {
      const onevent = (event) => events.push(event)
      const params = { onauth: this.onauth, onevent, onclose, maxWait: 60_000 }
      this.pool.subscribeEose([osier.url], filter, params)
    })
    if (reason !== 'closed automatically on eose') throw new Error(reason)
    return events
  }

  // The same user in NDK, which authenticates as soon as it gets a challenge.
  async ndk(t, osier, { authenticates = true } = {}) {
    const library = await import('@nostr-dev-kit/ndk')
    const ndk = new library.default({
      explicitRelayUrls: [osier.url],
      signer: new library.NDKPrivateKeySigner(this.key),
      enableOutboxModel: false,
      autoConnectUserRelays: false,
    })
    if (authenticates) ndk.relayAuthDefaultPolicy = library.NDKRelayAuthPolicies.signIn({ ndk })
    t.after(() => ndk.pool.relays.forEach((relay) => relay.disconnect()))
    await ndk.connect(5_000)
    return ndk
  }
}

export const contents = (events) => [...events].map((event) => event.content)
