class Quota:
    def __init__(self, size):
        self.left = size

    def take(self, name):
        self.left -= len(name)
        return self.left >= 0
