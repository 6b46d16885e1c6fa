"""A mail server for tests, built on aiosmtpd.

Usage: smtp.py CERTIFICATE KEY USER PASSWORD

Prints its ports as a line of JSON, then a line for each message, until its input ends. The ports
`starttls` and `tls` need a sign-in. The password is also the token for XOAUTH2.
Addresses of the user `unknown` are refused, and a message to `slow` is accepted after 20 seconds.
"""

import asyncio
import base64
import email
import email.policy
import json
import logging
import ssl
import sys

from aiosmtpd.smtp import SMTP, AuthResult

certificate, key, user, password = sys.argv[1:]
logging.disable(logging.WARNING)


class Handler:
    async def auth_XOAUTH2(self, server, arguments):
        expected = f"user={user}\x01auth=Bearer {password}\x01\x01"
        return AuthResult(success=base64.b64decode(arguments[1]).decode() == expected, handled=False)

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("unknown@"):
            return "550 no such user"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        if envelope.rcpt_tos[0].startswith("slow@"):
            await asyncio.sleep(20)
        message = email.message_from_bytes(envelope.content, policy=email.policy.default)
        line = {
            "recipients": envelope.rcpt_tos,
            "greeting": session.host_name,
            "signedIn": bool(session.authenticated),
            "headers": {name.lower(): str(value) for name, value in message.items()},
            "body": message.get_content(),
        }
        print(json.dumps(line), flush=True)
        return "250 OK"


def authenticate(server, session, envelope, mechanism, data):
    is_right = (data.login, data.password) == (user.encode(), password.encode())
    return AuthResult(success=is_right, handled=False)


async def main():
    loop = asyncio.get_running_loop()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    async def listen(wrapper=None, **options):
        def protocol():
            return SMTP(Handler(), hostname="localhost", authenticator=authenticate, **options)

        server = await loop.create_server(protocol, "127.0.0.1", 0, ssl=wrapper)
        return server.sockets[0].getsockname()[1]

    ports = {
        "none": await listen(),
        "starttls": await listen(tls_context=context, require_starttls=True, auth_required=True),
        # aiosmtpd does not notice that this connection is encrypted.
        "tls": await listen(context, auth_required=True, auth_require_tls=False),
    }
    print(json.dumps(ports), flush=True)
    await loop.run_in_executor(None, sys.stdin.read)


asyncio.run(main())
