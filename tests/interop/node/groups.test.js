import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NDKRelaySet, NDKSimpleGroup } from '@nostr-dev-kit/ndk'
import * as nip29 from 'nostr-tools/nip29'
import { User, contents, start } from './session.js'

const id = 'kitchen'
const chat = (content) => ({ kind: 9, tags: [['h', id]], content })
const chats = { kinds: [9], '#h': [id] }

test('nostr-tools runs a closed group', async (t) => {
  const osier = await start(t, { groups: true })
  const [admin, guest] = [new User(t), new User(t)]
  const metadata = { id, name: 'Kitchen', isClosed: true, isRestricted: true }
  await admin.publish(osier, nip29.generateCreateGroupEventTemplate(id))
  await admin.publish(osier, nip29.generateEditGroupMetadataEventTemplate({ metadata }))
  await admin.publish(osier, nip29.generateCreateInviteEventTemplate(id, 'sesame'))
  const join = (code) => guest.publish(osier, nip29.generateGroupJoinRequestEventTemplate(id, code))
  await assert.rejects(join('barley'), /restricted: /)
  await join('sesame')
  const kept = await guest.publish(osier, chat('kept'))
  const spam = await guest.publish(osier, chat('spam'))
  const previous = [kept.id.slice(0, 8)]
  await admin.publish(osier, nip29.generateDeleteEventEventTemplate(id, spam.id, '', previous))
  assert.deepEqual(contents(await guest.fetch(osier, chats)), ['kept'])
  const pins = [{ type: 'e', value: kept.id }]
  await admin.publish(osier, nip29.generateUpdatePinListEventTemplate(id, pins))

  const where = { pool: guest.pool, groupReference: { id, host: osier.url } }
  const group = await nip29.loadGroup(where)
  const keys = (users) => users.map((user) => user.pubkey).sort()
  assert.deepEqual(group.metadata, { ...metadata, pubkey: group.metadata.pubkey })
  assert.deepEqual(keys(group.admins), keys([admin]))
  assert.deepEqual(keys(group.members), keys([admin, guest]))
  const roles = nip29.parseGroupRolesEvent(await nip29.fetchGroupRolesEvent(where))
  assert.deepEqual(roles.map((role) => role.name), ['admin', 'moderator'])
  const pinned = await nip29.fetchGroupPinnedEventsEvent(where)
  assert.deepEqual(nip29.parseGroupPinnedEventsEvent(pinned), pins)

  await guest.publish(osier, nip29.generateGroupLeaveRequestEventTemplate(id))
  await assert.rejects(guest.publish(osier, chat('gone')), /restricted: /)
})

test('only members read and search a private group', async (t) => {
  const osier = await start(t, { groups: true, search: true })
  const [admin, stranger] = [new User(t), new User(t)]
  await admin.publish(osier, { kind: 9007, tags: [['h', id], ['private']] })
  await admin.publish(osier, chat('secret recipe'))
  await admin.publish(osier, { content: 'public recipe' })
  assert.deepEqual(contents(await admin.fetch(osier, chats)), ['secret recipe'])
  await assert.rejects(stranger.fetch(osier, chats), /restricted: /)

  const search = { search: 'recipe' }
  assert.equal((await admin.fetch(osier, search)).length, 2)
  assert.deepEqual(contents(await stranger.fetch(osier, search)), ['public recipe'])
  const relay = await stranger.pool.ensureRelay(osier.url)
  assert.equal(await relay.count([search], {}), 1)
})

test('NDK creates and joins a group', async (t) => {
  const osier = await start(t, { groups: true })
  const [admin, guest] = [new User(t), new User(t)]
  const open = async (user) => {
    const ndk = await user.ndk(t, osier)
    return new NDKSimpleGroup(ndk, NDKRelaySet.fromRelayUrls([osier.url], ndk), id)
  }
  const [own, joined] = await Promise.all([admin, guest].map(open))
  await own.createGroup()
  await own.setMetadata({ name: 'Kitchen' })
  await joined.requestToJoin(guest.pubkey)
  assert.equal((await joined.getMetadata()).name, 'Kitchen')
  const members = (await joined.getMembers()).map((user) => user.pubkey)
  assert.deepEqual(members.sort(), [admin.pubkey, guest.pubkey].sort())
})
