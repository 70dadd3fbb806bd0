"""Runs libtorrent sessions for FindingPeersIT. They know no public router, and send nothing to the local network.

Each line of standard input is an order, and is answered by a line that begins with the order's name:

    start ADDRESS tcp|utp [DHT_NODE]   a session on port 6881, with the DHT if a node is named; sessions count from 0
    seed SESSION FILE                  makes a hybrid torrent, and answers with its bare magnet link
    take SESSION FOLDER MAGNET         answers with the seconds from the metadata to the last piece
    put SESSION TEXT                   stores a signed item and an immutable one, and answers with the latter's hash
    get SESSION HASH                   answers with both items
    encrypt SESSION                    insists on RC4 from now on
    stop SESSION
"""

import hashlib
import os
import sys
import threading
import time

import libtorrent as lt

# The key pair of BEP 44's examples; the secret key is in libtorrent's expanded form.
PUBLIC_KEY = bytes.fromhex("77ff84905a91936367c01360803104f92432fcd904a43511876df5cdf3e7e548")
SECRET_KEY = bytes.fromhex(
    "e06d3183d14159228433ed599221b80bd0a5ce8352e4bdf0262f76786ef1c74d"
    "b7e7a9fea2c0eb269d61e3b38e450a22e754941ac78479d6c54e1faf6037881d"
)

sessions = []


def wait(session, wanted, again=lambda: None):
    """Returns the first alert that is wanted. A small DHT that still forms misses lookups, so again() repeats them."""
    due = 0
    while True:
        if time.monotonic() > due:
            due = time.monotonic() + 2
            again()
        session.wait_for_alert(100)
        for alert in session.pop_alerts():
            if wanted(alert):
                return alert


def start(address, transport, node=""):
    settings = {
        "listen_interfaces": f"{address}:6881",
        "outgoing_interfaces": address.strip("[]"),
        "enable_dht": bool(node),
        "dht_bootstrap_nodes": "",
        "dht_restrict_routing_ips": False,
        "dht_restrict_search_ips": False,
        "enable_lsd": False,
        "enable_upnp": False,
        "enable_natpmp": False,
        "alert_mask": lt.alert_category.status | lt.alert_category.dht | lt.alert_category.dht_operation,
    }
    for way in ("incoming", "outgoing"):
        settings |= {f"enable_{way}_{each}": each == transport for each in ("tcp", "utp")}
    session = lt.session(settings)
    sessions.append(session)
    if node and node != f"{address}:6881":
        host, port = node.rsplit(":", 1)

        def join():
            session.add_dht_node((host.strip("[]"), int(port)))
            session.post_dht_stats()

        wait(
            session, lambda a: isinstance(a, lt.dht_stats_alert) and any(b["num_nodes"] for b in a.routing_table), join
        )
    return len(sessions) - 1


def add(session, params, folder):
    params.save_path = folder
    params.flags &= ~(lt.torrent_flags.paused | lt.torrent_flags.auto_managed)
    return session.add_torrent(params)


def keep_announcing(handle):
    """A single announce can be lost in a DHT that still forms, and libtorrent's next one comes after 15 minutes."""
    while True:
        handle.force_dht_announce()
        time.sleep(2)


def seed(session, path):
    files = lt.file_storage()
    lt.add_files(files, path)
    torrent = lt.create_torrent(files, 1 << 18)
    lt.set_piece_hashes(torrent, os.path.dirname(path))
    params = lt.add_torrent_params()
    params.ti = lt.torrent_info(torrent.generate())
    handle = add(session, params, os.path.dirname(path))
    wait(session, lambda alert: isinstance(alert, lt.torrent_finished_alert) and alert.handle == handle)
    threading.Thread(target=keep_announcing, args=(handle,), daemon=True).start()
    return lt.make_magnet_uri(params.ti)


def take(session, folder, magnet):
    handle = add(session, lt.parse_magnet_uri(magnet), folder)
    wait(session, lambda alert: isinstance(alert, lt.metadata_received_alert), handle.force_dht_announce)
    begun = time.monotonic()
    wait(session, lambda alert: isinstance(alert, lt.torrent_finished_alert) and alert.handle == handle)
    seconds = time.monotonic() - begun
    wait(session, lambda alert: isinstance(alert, lt.cache_flushed_alert), handle.flush_cache)
    return f"{seconds:.2f}"


def put(session, text):
    def stored(alert):
        return isinstance(alert, lt.dht_put_alert) and alert.num_success > 0

    session.dht_put_mutable_item(SECRET_KEY, PUBLIC_KEY, text.encode(), b"salt")
    wait(session, stored)
    session.dht_put_immutable_item(text)
    wait(session, stored)
    return hashlib.sha1(lt.bencode(text)).hexdigest()


def get(session, target):
    session.dht_get_mutable_item(PUBLIC_KEY, b"salt")
    signed = wait(session, lambda alert: isinstance(alert, lt.dht_mutable_item_alert)).message()
    session.dht_get_immutable_item(lt.sha1_hash(bytes.fromhex(target)))
    return signed + " " + wait(session, lambda alert: isinstance(alert, lt.dht_immutable_item_alert)).message()


def encrypt(session):
    session.apply_settings({"out_enc_policy": int(lt.enc_policy.forced), "allowed_enc_level": int(lt.enc_level.rc4)})


def stop(session):
    session.apply_settings({"enable_dht": False})
    return session.is_dht_running()


for line in sys.stdin:
    order, *words = line.split()
    arguments = words if order == "start" else [sessions[int(words[0])], *words[1:]]
    orders = {"start": start, "seed": seed, "take": take, "put": put, "get": get, "encrypt": encrypt, "stop": stop}
    print(f"{order}:", orders[order](*arguments), flush=True)
