// welshman is the library under Flotilla and Coracle.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { User, contents, start } from './session.js'

const net = await import('@welshman/net')

// A pool of its own, which ends with the test.
function context(t) {
  const pool = new net.Pool()
  t.after(() => pool.clear())
  return { pool }
}

// Left alone, welshman gives up silently after 30 s.
async function soon(promise) {
  let timer
  const late = new Promise((_, fail) => {
    timer = setTimeout(() => fail(new Error('no answer within 15 s')), 15_000)
  })
  return Promise.race([promise, late]).finally(() => clearTimeout(timer))
}

async function chat(user, osier, tags = []) {
  for (const n of [1, 2, 3, 4, 5]) await user.publish(osier, { kind: 9, tags, content: `${n}` })
}

test('Flotilla loads a space with eleven sessions at once', async (t) => {
  const osier = await start(t, { groups: true })
  const [user, own] = [new User(t), context(t)]
  await user.publish(osier, { kind: 9007, tags: [['h', 'room'], ['private']] })
  await chat(user, osier, [['h', 'room']])
  const relay = `${osier.url}/`
  await soon(own.pool.get(relay).auth.attemptAuth(async (template) => user.sign(template)))

  const kinds = [13534, 8000, 8001, 11, 1111, 31923, 9041, 30402, 9, 7, 5]
  const filters = kinds.map((kind) => ({ kinds: [kind] }))
  const events = await soon(net.pull({ relays: [relay], filters, events: [], context: own }))
  assert.deepEqual(contents(events).sort(), ['1', '2', '3', '4', '5'])
})

test('anonymous queries end at once with the default settings', async (t) => {
  const osier = await start(t)
  const [user, own] = [new User(t), context(t)]
  await chat(user, osier)
  for (const filter of [{ kinds: [9] }, { authors: [user.pubkey] }]) {
    const options = { relay: `${osier.url}/`, filters: [filter], autoClose: true, context: own }
    assert.equal((await soon(net.requestOne(options))).length, 5)
    await sleep(1_000)
  }
})

test('a user who waits for the challenge gets it with the default settings', async (t) => {
  const osier = await start(t)
  const [user, own] = [new User(t), context(t)]
  await user.publish(osier, { kind: 4, tags: [['p', user.pubkey]], content: 'private' })
  const relay = `${osier.url}/`
  await soon(own.pool.get(relay).auth.attemptAuth(async (template) => user.sign(template)))
  const options = { relay, filters: [{}], autoClose: true, context: own }
  assert.deepEqual(contents(await soon(net.requestOne(options))), ['private'])
})

test('an outsider gets nothing of a private room', async (t) => {
  const osier = await start(t, { groups: true })
  const [admin, outsider, own] = [new User(t), new User(t), context(t)]
  await admin.publish(osier, { kind: 9007, tags: [['h', 'room'], ['private']] })
  await chat(admin, osier, [['h', 'room']])
  await admin.publish(osier, { kind: 9, content: 'public' })
  const relay = `${osier.url}/`
  await soon(own.pool.get(relay).auth.attemptAuth(async (template) => outsider.sign(template)))
  const pulled = net.pull({ relays: [relay], filters: [{ kinds: [9] }], events: [], context: own })
  assert.deepEqual(contents(await soon(pulled)), ['public'])
})
