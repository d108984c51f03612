"""Decodes AMQP values with qpid-proton: a line of hexadecimal in, its tree of types and its encoding by proton out."""
import json
import struct
import sys

import cproton
from proton import Data

GETTERS = {
    Data.NULL: lambda data: "",
    Data.BOOL: lambda data: str(data.get_bool()).lower(),
    Data.FLOAT: lambda data: struct.pack(">f", data.get_float()).hex(),
    Data.DOUBLE: lambda data: struct.pack(">d", data.get_double()).hex(),
    Data.CHAR: lambda data: str(cproton.pn_data_get_char(data._data)),  # Python has no character beyond U+10FFFF
    Data.DECIMAL32: lambda data: "%08x" % data.get_decimal32(),
    Data.DECIMAL64: lambda data: "%016x" % data.get_decimal64(),
    Data.DECIMAL128: lambda data: data.get_decimal128().hex(),
    Data.BINARY: lambda data: data.get_binary().hex(),
}


def tree(data):
    """The value on which `data` stands, as its type's name and its content or children."""
    kind = data.type()
    name = Data.type_name(kind)
    if kind in (Data.LIST, Data.MAP, Data.ARRAY, Data.DESCRIBED):
        children = []
        data.enter()
        while data.next():
            children.append(tree(data))
        data.exit()
        return [name, children]
    if kind in GETTERS:
        return [name, GETTERS[kind](data)]
    content = getattr(data, "get_" + name)()
    return [name, str(int(content) if isinstance(content, int) else content)]


for line in sys.stdin:
    octets = bytes.fromhex(line)
    data = Data()
    read = data.decode(octets)
    data.rewind()
    data.next()
    print(json.dumps({"read": read, "tree": tree(data), "octets": data.encode().hex()}))
