# One side of a transfer by libtorrent's Python binding, for ./shoal bench transfer.
#   libtorrent_side.py seed FILE TORRENT PIECE_BYTES ENCRYPTED SERVER makes a v2 torrent, seeds it, prints "ready <info-hash>",
#                                                                     and when it is ended "uploaded <bytes>"
#   libtorrent_side.py fetch TORRENT OUT ENCRYPTED SERVER             fetches it from SERVER (HOST:PORT), ends when all is verified
#   libtorrent_side.py make FILE TORRENT PIECE_BYTES                  only makes it, prints its v2 info-hash
# seed and make take "v1" or "hybrid" as a last word, for a torrent of that version.
import os
import signal
import sys
import time

import libtorrent as lt


def session(encrypted, listen):
    policy = lt.enc_policy.forced if encrypted else lt.enc_policy.disabled
    return lt.session(
        {
            "listen_interfaces": listen,
            "enable_dht": False,
            "enable_lsd": False,
            "enable_upnp": False,
            "enable_natpmp": False,
            # its own UDP transport is tried first else, and reaches a tenth of TCP on loopback
            "enable_outgoing_utp": False,
            "enable_incoming_utp": False,
            "allow_multiple_connections_per_ip": True,
            "in_enc_policy": int(policy),
            "out_enc_policy": int(policy),
            "allowed_enc_level": int(lt.enc_level.rc4 if encrypted else lt.enc_level.both),
            "prefer_rc4": encrypted,
            "alert_mask": 0,
            # at its best on a fast path: room for what is asked for ahead
            "max_out_request_queue": 3000,
            "max_allowed_in_request_queue": 4000,
            "request_queue_time": 10,
            "send_buffer_watermark": 16 << 20,
            "send_buffer_low_watermark": 1 << 20,
            "send_buffer_watermark_factor": 200,
            "max_queued_disk_bytes": 64 << 20,
        }
    )


def make(path, torrent, piece_bytes, version="v2"):
    storage = lt.file_storage()
    lt.add_files(storage, path)
    flags = {"v1": lt.create_torrent.v1_only, "v2": lt.create_torrent.v2_only, "hybrid": 0}[version]
    creator = lt.create_torrent(storage, piece_bytes, flags)
    lt.set_piece_hashes(creator, os.path.dirname(path))
    entry = creator.generate()
    with open(torrent, "wb") as out:
        out.write(lt.bencode(entry))
    return lt.torrent_info(torrent)


def main():
    if sys.argv[1] == "make":
        print(make(sys.argv[2], sys.argv[3], int(sys.argv[4]), *sys.argv[5:]).info_hashes().v2)
    elif sys.argv[1] == "seed":
        path, torrent, piece_bytes, encrypted, server = sys.argv[2:7]
        info = make(path, torrent, int(piece_bytes), *sys.argv[7:])
        running = session(encrypted == "yes", server)
        handle = running.add_torrent(
            {"ti": info, "save_path": os.path.dirname(path), "flags": lt.torrent_flags.seed_mode}
        )
        print("ready", info.info_hashes().v2, flush=True)
        ended = []
        signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
        while not ended:
            time.sleep(0.05)
        print("uploaded", handle.status().total_payload_upload, flush=True)
    else:
        torrent, out, encrypted, server = sys.argv[2:6]
        host, port = server.split(":")
        running = session(encrypted == "yes", "127.0.0.1:0" if host == "127.0.0.1" else "0.0.0.0:0")
        handle = running.add_torrent({"ti": lt.torrent_info(torrent), "save_path": out})
        while not handle.status().is_seeding:
            if handle.status().num_peers == 0:  # also after a connection that came too early
                handle.connect_peer((host, int(port)))
            if handle.status().errc.value() != 0:
                sys.exit(handle.status().errc.message())
            time.sleep(0.02)
        handle.flush_cache()
        running.pause()


main()
