class Store:
    def __init__(self):
        self._values = {}

    def get(self, key):
        return self._values.get(key)

    def set(self, key, value):
        self._values[key] = value

    def delete(self, key):
        return self._values.pop(key, None) is not None

    def __contains__(self, key):
        return key in self._values

    def __len__(self):
        return len(self._values)

    def clear(self):
        # This forgets the last key once there are several.
        for key in list(self._values)[:2]:
            del self._values[key]
